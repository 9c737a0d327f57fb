package docs

import (
	"database/sql"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

// programOfTheGuide returns main.go after each of the guide's steps.
func programOfTheGuide(t *testing.T) []string {
	blocks := codeBlocks(t, "guide.md", "go")
	require.Len(t, blocks, 3)
	importing := func(code, name string) string {
		return replaceOnce(t, code, `"os"`, `"os"; "github.com/leasecache/leasecache/client/`+name+`"`)
	}
	head, _, _ := strings.Cut(blocks[0], "// The cache")
	_, routes, _ := strings.Cut(blocks[0], "// The routes")
	head = importing(head, "sqlfence") + blocks[1]
	return []string{blocks[0], head + routes, importing(head, "sqlcache") + blocks[2] + routes}
}

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

func run(t *testing.T, name string, args ...string) string {
	out, err := exec.Command(name, args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// startShop runs a program of the guide, and returns a function that sends it a request.
func startShop(t *testing.T, code, node string) func(method, path string) string {
	program := filepath.Join(t.TempDir(), "main")
	code = replaceOnce(t, code, "127.0.0.1:11211", node)
	// The program inherits its port, so that no other process can take that.
	code = replaceOnce(t, code, `log.Fatal(http.ListenAndServe("127.0.0.1:8544", nil))`,
		`ln, _ := net.FileListener(os.NewFile(3, "")); log.Fatal(http.Serve(ln, nil))`)
	require.NoError(t, os.WriteFile(program+".go", []byte(replaceOnce(t, code, `"log"`, `"log"; "net"`)), 0o600))
	run(t, "go", "build", "-o", program, program+".go")
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer ln.Close()
	port, err := ln.File()
	require.NoError(t, err)
	defer port.Close()
	shop := exec.CommandContext(t.Context(), program)
	shop.ExtraFiles = []*os.File{port}
	require.NoError(t, shop.Start())
	t.Cleanup(func() { _ = shop.Wait() }) // it was killed
	return func(method, path string) string {
		request, err := http.NewRequest(method, "http://"+ln.Addr().String()+path, nil)
		require.NoError(t, err)
		reply, err := (&http.Client{Timeout: time.Minute}).Do(request)
		require.NoError(t, err)
		defer reply.Body.Close()
		text, err := io.ReadAll(reply.Body)
		require.NoError(t, err)
		return string(text)
	}
}

func TestStepsOfTheGuide(t *testing.T) {
	dsn := startPostgres(t, "wal_level=logical")
	if dsn == "" {
		t.SkipNow()
	}
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(codeBlocks(t, "guide.md", "sql")[0])
	require.NoError(t, err)
	node, leasectl, steps := process.Start(t, process.Options{}), process.Binary(t, "leasectl"), programOfTheGuide(t)
	t.Setenv("DATABASE_URL", dsn)
	t.Setenv("LEASECTL_POSTGRES", dsn)
	t.Setenv("LEASECTL_SERVER", node.Admin)

	for step, cents := range []int{120, 130} {
		ask := startShop(t, steps[step], node.Listen)
		for end := time.Now().Add(time.Minute); ask("GET", "/price/1") != fmt.Sprint(cents, ", cached: true\n"); {
			require.True(t, time.Now().Before(end), "the price is not cached")
		}
		require.Equal(t, "raised, cached: false\n", ask("POST", "/raise/1"))
		require.Equal(t, fmt.Sprint(cents+10, ", cached: false\n"), ask("GET", "/price/1"))
		run(t, leasectl, "fence", "install", "--postgres", dsn)
	}

	mapping := startFollower(t, dsn)
	ask := startShop(t, steps[2], node.Listen)
	read := func(after string) string {
		_, err := db.Exec(after)
		require.NoError(t, err)
		run(t, leasectl, "follow", "wait")
		return ask("GET", "/buyer/7")
	}
	for end := time.Now().Add(time.Minute); read("SELECT") != "Ann, cached: true\n"; {
		require.True(t, time.Now().Before(end), "the query is not cached")
	}
	require.Equal(t, "Ann, cached: true\n", read("UPDATE customer SET name = 'Bobby' WHERE id = 2"))
	require.Equal(t, "Anna, cached: false\n", read("UPDATE customer SET name = 'Anna' WHERE id = 1"))

	explain := []string{"follow", "explain", "SELECT id FROM orders WHERE customer_id = $1", "--postgres", dsn}
	require.Contains(t, run(t, leasectl, explain...), "public.orders: any row")
	require.NoError(t, os.WriteFile(mapping, []byte(codeBlocks(t, "guide.md", "toml")[0]+`by_index = ["orders"]`), 0o600))
	run(t, leasectl, "follow", "install", mapping, "--postgres", dsn)
	require.Contains(t, run(t, leasectl, explain...), "public.orders: rows with customer_id = $1")
}

// startFollower installs the guide's mapping, runs a follower until the test ends, and returns the path of the mapping.
func startFollower(t *testing.T, dsn string) string {
	leasectl, mapping := process.Binary(t, "leasectl"), filepath.Join(t.TempDir(), "shop.toml")
	require.NoError(t, os.WriteFile(mapping, []byte(codeBlocks(t, "guide.md", "toml")[0]), 0o600))
	run(t, leasectl, "follow", "install", mapping, "--postgres", dsn)
	follower := exec.CommandContext(t.Context(), leasectl, "follow", "run", mapping, "--postgres", dsn)
	require.NoError(t, follower.Start())
	t.Cleanup(func() { _ = follower.Wait() }) // it was killed
	return mapping
}

// startPostgres returns the address of an empty database, or "" if the tests run without PostgreSQL.
func startPostgres(t *testing.T, settings ...string) string {
	if !database.Postgres.Wanted(t) {
		return ""
	}
	server, err := database.Postgres.Start(settings...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Stop()) })
	return server.DSN("postgres")
}

// codeBlocks returns the code blocks in a language from a page below docs.
func codeBlocks(t *testing.T, page, language string) []string {
	return blocksIn(readPage(t, page), language)
}

func readPage(t *testing.T, page string) string {
	text, err := os.ReadFile("../../../docs/" + page)
	require.NoError(t, err)
	return string(text)
}

func blocksIn(text, language string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

func replaceOnce(t *testing.T, text, old, replacement string) string {
	require.Equal(t, 1, strings.Count(text, old), "occurrences of %q", old)
	return strings.Replace(text, old, replacement, 1)
}
