package docs

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// aroundTheReadme is the program into which the README's two blocks of statements go.
const aroundTheReadme = `package main

import (
	"context"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
)

func main() {
	ctx := context.Background()
	pool, _ := pgxpool.New(ctx, os.Args[1])
	%s
	fmt.Println(cents, err)
	fmt.Println(prices.Get(ctx, 7))
	{
		config := pool.Config()
		%s
		fmt.Println(err, cached.QueryRow(ctx, "SELECT cents FROM product WHERE id = $1", 7).Scan(&cents))
	}
	fmt.Println(cents)
}`

// TestCodeOfTheReadme compiles the examples, and with PostgreSQL also runs them.
func TestCodeOfTheReadme(t *testing.T) {
	process.NeedsTime(t)
	node := process.Start(t, process.Options{})
	blocks := codeBlocks(t, "../README.md", "go")
	require.Len(t, blocks, 2)
	code := fmt.Appendf(nil, aroundTheReadme, replaceOnce(t, blocks[0], "127.0.0.1:11211", node.Listen), blocks[1])
	program := filepath.Join(t.TempDir(), "main")
	require.NoError(t, os.WriteFile(program+".go", code, 0o600))
	run(t, "go", "build", "-o", program, program+".go")

	dsn := startPostgres(t, "wal_level=logical")
	if dsn == "" {
		return
	}
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE product (id bigint PRIMARY KEY, cents bigint); INSERT INTO product VALUES (7, 100)")
	require.NoError(t, err)
	t.Setenv("LEASECTL_SERVER", node.Admin)
	run(t, process.Binary(t, "leasectl"), "fence", "install", "--postgres", dsn)
	startFollower(t, dsn)
	run(t, process.Binary(t, "leasectl"), "follow", "wait")
	require.Equal(t, "100 <nil>\n150 <nil>\n<nil> <nil>\n150\n", run(t, program, dsn), "the client has logged nothing")
}
