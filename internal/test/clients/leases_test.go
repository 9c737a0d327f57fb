package clients

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttls"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

// moreRules check that the packages spell keys and tags as the follower does.
const moreRules = `
[[rule]]
key  = "name:{name}"
from = [{ table = "shop_product" }]
[[rule]]
key  = "page:{id}"
from = [{ table = "shop_product", tag = "{name}" }]`

// TestLeases runs the packages, the code and the mappings of docs/client/django-and-node.md.
func TestLeases(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	tools := os.Getenv("LEASECACHE_PYTHON_BIN")
	if tools == "" || !database.Postgres.Wanted(t) {
		absent(t, "Django", "PostgreSQL, and Python with django, psycopg, mypy and ruff in LEASECACHE_PYTHON_BIN")
		return
	}
	s := startShop(t)
	s.run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", "--loglevel=error")
	require.NoError(t, os.CopyFS(s.dir+"/dashboard", os.DirFS("../../dashboard/page"))) // it has no linters of its own
	require.NoError(t, os.CopyFS(s.dir+"/node_modules/leasecache", os.DirFS("../../../client/node")))
	s.run("npm", "run", "lint")
	require.Equal(t, s.read(s.dir+"/types/leasecache.d.mts"), s.read("../../../client/node/leasecache.d.mts"), "copy the declarations that tsc writes")
	s.run(tools+"/ruff", "check", "--exclude", "node_modules")
	s.run(tools+"/mypy", "--exclude", "node_modules", ".")
	s.startCache()

	// A busy machine must not turn reads into misses, so the timeouts are long.
	django := s.start(tools+"/python", "django_shop.py", "python", `{"username"`, `{"timeout": 20, "username"`)
	node := s.start("node", "node_shop.mjs", "js", "username:", "timeout: 20_000, username:")
	check := func() {
		t.Helper()
		var want string
		require.NoError(t, s.db.QueryRow("SELECT json_agg(json_build_array(name, cents, cents, cents) ORDER BY id) FROM shop_product").Scan(&want))
		require.JSONEq(t, want, django())
		require.JSONEq(t, want, node())
	}
	check()
	s.ctl("get", "shopping:kept") // by Django's clear
	for range 8 {
		for i := range 40 {
			s.exec("UPDATE shop_product SET cents = cents + 1 WHERE id = $1", 1+i%4)
			time.Sleep(2 * time.Millisecond)
		}
		s.ctl("follow", "wait")
		check()
	}
	s.nodes.Await("all 24 values are cached", func() error {
		if keys := s.ctl("keys"); len(regexp.MustCompile(`shop:(1:)?(product|name|page):`).FindAllString(keys, -1)) != 24 {
			return errors.New(keys)
		}
		return nil
	})
	for _, n := range s.nodes.Nodes {
		require.NoError(t, n.Kill())
		check()
	}
	s.exec("UPDATE shop_product SET cents = 0")
	check()
}

// shop is a directory with both programs, and all that they need.
type shop struct {
	t        *testing.T
	dir, dsn string
	env      []string
	db       *sql.DB
	nodes    *process.Cluster
}

func newShop(t *testing.T) *shop {
	s := &shop{t: t, dir: t.TempDir(), env: os.Environ()}
	require.NoError(t, os.CopyFS(s.dir, os.DirFS("testdata/leases")))
	for _, path := range []string{"django/leasecache_django.py", "node/leasecache.mjs"} {
		s.write(filepath.Base(path), s.read("../../../client/"+path))
	}
	return s
}

// startShop returns a shop with a database.
func startShop(t *testing.T) *shop {
	server, err := database.Postgres.Start("wal_level=logical")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Stop()) })
	host, port, _ := net.SplitHostPort(server.Addr())
	s := newShop(t)
	s.dsn = server.DSN("postgres")
	s.db, err = sql.Open("pgx", s.dsn)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.db.Close() })
	var user string
	require.NoError(t, s.db.QueryRow("SELECT current_user").Scan(&user))
	s.env = append(s.env, "PGHOST="+host, "PGPORT="+port, "PGUSER="+user, "PGDATABASE=postgres")
	s.exec(`CREATE TABLE shop_product (id int PRIMARY KEY, name text, cents int DEFAULT 0);
		INSERT INTO shop_product VALUES (1, '1 Łódź 5 €'), (2, E'2 50%,\r\n🙂'), (3, '3 ' || repeat('ż', 200)), (4, '4 pencil')`)
	return s
}

// startCache starts three nodes with TLS and a user, and a follower for each mapping.
func (s *shop) startCache() {
	t, ca := s.t, process.NewCA(s.t)
	s.nodes = process.StartCluster(t, slices.Repeat([]process.Options{{TLS: ca, Flags: []string{"--shards", "16", "--session-ttl", "30s"}}}, 3)...)
	s.nodes.AwaitEven()
	s.write("ca.crt", s.read(ca.Dir+"/ca.crt"))
	s.env = append(s.env, "LEASECTL_SERVER="+s.nodes.Admin(0), "LEASECTL_TLS_DIR="+ca.Admin)
	var user struct{ Secret string }
	require.NoError(t, json.Unmarshal([]byte(s.ctl("user", "add", "shop", "--allow", "read,write,invalidate=shop:", "-o", "json")), &user))
	s.env = append(s.env, "SHOP_SECRET="+user.Secret)
	django := s.blocks("toml")[0]
	for i, mapping := range []string{django, strings.Replace(django, `"shop:1:"`, `"shop:"`, 1)} {
		file := fmt.Sprint(i, ".toml")
		s.write(file, mapping+moreRules)
		s.ctl("follow", "install", file, "--postgres", s.dsn)
		s.spawn(s.command(process.Binary(t, "leasectl"), "follow", "run", file, "--postgres", s.dsn, "--bound", "5m"))
	}
	s.ctl("follow", "wait")
	c, err := client.New(client.Options{Addr: s.nodes.Listen(0), Dial: clienttls.FromConfig(ca.Config(ca.Admin)), DialTimeout: time.Minute, RequestTimeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Get(t.Context(), "shopping:kept", func(context.Context, string) (client.Value, error) { return client.Value{}, nil })
	require.NoError(t, err)
}

// start runs a program that has the page's code, and returns a function that asks it for the products.
func (s *shop) start(interpreter, file, language string, replacements ...string) (products func() string) {
	text := s.read(filepath.Join(s.dir, file))
	for _, block := range s.blocks(language) {
		require.Contains(s.t, text, strings.Replace(block, "from 'leasecache'", "from './leasecache.mjs'", 1))
	}
	for i := range s.nodes.Nodes {
		replacements = append(replacements, fmt.Sprintf("cache%d:11211", i+1), s.nodes.Listen(i))
	}
	s.write(file, strings.NewReplacer(replacements...).Replace(text))
	cmd := s.command(interpreter, file)
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	require.NoError(s.t, errors.Join(err1, err2))
	s.spawn(cmd)
	lines := bufio.NewScanner(out)
	products = func() string {
		fmt.Fprintln(in)
		require.True(s.t, lines.Scan(), "%s has ended", file)
		return lines.Text()
	}
	products() // its own checks are over
	return products
}

func (s *shop) blocks(language string) (all []string) {
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(s.read("../../../docs/client/django-and-node.md"), -1) {
		all = append(all, m[1])
	}
	require.NotEmpty(s.t, all)
	return all
}

func (s *shop) command(name string, args ...string) *exec.Cmd {
	cmd := command(s.t, 10*time.Minute, name, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = s.dir, s.env, s.t.Output()
	return cmd
}

func (s *shop) spawn(cmd *exec.Cmd) {
	require.NoError(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test has killed it
}

func (s *shop) run(name string, args ...string) string {
	s.t.Helper()
	out, err := s.command(name, args...).Output()
	require.NoError(s.t, err, "%s", out)
	return string(out)
}

func (s *shop) ctl(args ...string) string { return s.run(process.Binary(s.t, "leasectl"), args...) }

func (s *shop) exec(statement string, args ...any) {
	_, err := s.db.Exec(statement, args...)
	require.NoError(s.t, err)
}

func (s *shop) read(path string) string {
	text, err := os.ReadFile(path)
	require.NoError(s.t, err)
	return string(text)
}

func (s *shop) write(name, text string) {
	require.NoError(s.t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}
