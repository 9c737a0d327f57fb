package docs

import (
	"database/sql"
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

// guideImports are the imports that the guide tells its readers to add to its second program.
const guideImports = `import (
	"errors"
	"net/http"
`

// afterHeader begins the file with the functions that replace those for another library.
const afterHeader = `package main

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)
`

// TestProgramsOfTheGuide compiles all Go code of docs/guide.md and the migrated code of docs/client/README.md, and runs
// the tests in testdata with it. Without -short, the guide's code also runs on PostgreSQL.
func TestProgramsOfTheGuide(t *testing.T) {
	process.NeedsTime(t)
	blocks := codeBlocks(t, "guide.md", "go")[1:] // without the connector
	require.Greater(t, len(blocks), 2, "the program, its extensions, and its test")
	last := len(blocks) - 1
	program := replaceOnce(t, strings.Join(blocks[:last], "\n"), "import (\n", guideImports)
	files := map[string]string{
		"main.go":      replaceOnce(t, program, `"127.0.0.1:11211"`, "cacheAddr"),
		"main_test.go": blocks[last],
		"after.go":     codeAfterMigration(t),
	}
	for _, name := range []string{"shop_test.go", "after_test.go"} {
		text, err := os.ReadFile("testdata/" + name)
		require.NoError(t, err)
		files[name] = string(text)
	}

	dir := t.TempDir()
	cmd := exec.Command("go", "test", "-count=1")
	for name, text := range files {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		cmd.Args = append(cmd.Args, path)
	}
	output := codeBlocks(t, "guide.md", "text")
	require.Len(t, output, 1, "the output of the program")
	cmd.Env = append(os.Environ(), "GUIDE_OUTPUT="+output[0], "DATABASE_URL="+startPostgres(t))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

func TestConnectorOfTheGuide(t *testing.T) {
	dsn := startPostgres(t, "wal_level=logical")
	if dsn == "" {
		t.SkipNow()
	}
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(codeBlocks(t, "guide.md", "sql")[0])
	require.NoError(t, err)
	node, leasectl, dir := process.Start(t, process.Options{}), process.Binary(t, "leasectl"), t.TempDir()
	t.Setenv("DATABASE_URL", dsn)
	t.Setenv("LEASECTL_SERVER", node.Admin)
	mapping, program := filepath.Join(dir, "shop.toml"), filepath.Join(dir, "main")
	require.NoError(t, os.WriteFile(mapping, []byte(codeBlocks(t, "guide.md", "toml")[0]), 0o600))
	code := replaceOnce(t, codeBlocks(t, "guide.md", "go")[0], "127.0.0.1:11211", node.Listen)
	// The program inherits its port, so that no other process can take that.
	code = replaceOnce(t, code, `log.Fatal(http.ListenAndServe("127.0.0.1:8544", nil))`, `ln, _ := net.FileListener(os.NewFile(3, "")); log.Fatal(http.Serve(ln, nil))`)
	require.NoError(t, os.WriteFile(program+".go", []byte(replaceOnce(t, code, `"log"`, `"log"; "net"`)), 0o600))
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer ln.Close()
	port, err := ln.File()
	require.NoError(t, err)
	defer port.Close()
	run := func(name string, args ...string) string {
		out, err := exec.Command(name, args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	run("go", "build", "-o", program, program+".go")
	run(leasectl, "follow", "install", mapping, "--postgres", dsn)
	follower := exec.CommandContext(t.Context(), leasectl, "follow", "run", mapping, "--postgres", dsn)
	shop := exec.CommandContext(t.Context(), program)
	shop.ExtraFiles = []*os.File{port}
	for _, cmd := range []*exec.Cmd{follower, shop} {
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() }) // it was killed
	}
	read := func(after string) string {
		_, err := db.Exec(after)
		require.NoError(t, err)
		run(leasectl, "follow", "wait")
		reply, err := (&http.Client{Timeout: time.Minute}).Get("http://" + ln.Addr().String() + "/buyer/7")
		require.NoError(t, err)
		defer reply.Body.Close()
		text, err := io.ReadAll(reply.Body)
		require.NoError(t, err)
		return string(text)
	}
	for end := time.Now().Add(time.Minute); read("SELECT") != "Ann, cached: true\n"; {
		require.True(t, time.Now().Before(end), "the query is not cached")
	}
	require.Equal(t, "Ann, cached: true\n", read("UPDATE customer SET name = 'Bobby' WHERE id = 2"))
	require.Equal(t, "Anna, cached: false\n", read("UPDATE customer SET name = 'Anna' WHERE id = 1"))

	explain := []string{"follow", "explain", "SELECT id FROM orders WHERE customer_id = $1", "--postgres", dsn}
	require.Contains(t, run(leasectl, explain...), "public.orders: any row")
	require.NoError(t, os.WriteFile(mapping, []byte(codeBlocks(t, "guide.md", "toml")[0]+`by_index = ["orders"]`), 0o600))
	run(leasectl, "follow", "install", mapping, "--postgres", dsn)
	require.Contains(t, run(leasectl, explain...), "public.orders: rows with customer_id = $1")
}

// codeAfterMigration returns a file with the Leasecache code of each library. The functions all have the same name, so each
// becomes a method of a type that is named after its library.
func codeAfterMigration(t *testing.T) string {
	_, section, _ := strings.Cut(readPage(t, "client/README.md"), "\n## Coming from another library\n")
	blocks := blocksIn(section, "go")
	libraries := []string{"gomemcache", "redisCache", "rueidisaside", "rockscache"}
	require.Len(t, blocks, 2*len(libraries), "for each library, the code before and after")
	file := afterHeader
	for i, library := range libraries {
		file += replaceOnce(t, "\n"+blocks[2*i+1], "\nfunc ", "\nfunc ("+library+") ")
	}
	return file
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
