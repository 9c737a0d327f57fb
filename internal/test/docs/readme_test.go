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

// aroundTheReadme is the program into which the README's statements go.
const aroundTheReadme = `package main

import (
	"context"
	"database/sql"
	"fmt"
	"os"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

func main() {
	ctx := context.Background()
	db, _ := sql.Open("pgx", os.Args[1])
	%s
	fmt.Println(cents, err)
}`

// TestCodeOfTheReadme compiles the example, and with PostgreSQL also runs it.
func TestCodeOfTheReadme(t *testing.T) {
	process.NeedsTime(t)
	node := process.Start(t, process.Options{})
	statements := replaceOnce(t, codeBlocks(t, "../README.md", "go")[0], "127.0.0.1:11211", node.Listen)
	program := filepath.Join(t.TempDir(), "main")
	require.NoError(t, os.WriteFile(program+".go", fmt.Appendf(nil, aroundTheReadme, statements), 0o600))
	run(t, "go", "build", "-o", program, program+".go")

	dsn := startPostgres(t)
	if dsn == "" {
		return
	}
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE product AS SELECT 7 AS id, 100 AS cents")
	require.NoError(t, err)
	t.Setenv("LEASECTL_SERVER", node.Admin)
	run(t, process.Binary(t, "leasectl"), "fence", "install", "--postgres", dsn)
	require.Equal(t, "120 <nil>\n", run(t, program, dsn), "the client has logged nothing")
}
