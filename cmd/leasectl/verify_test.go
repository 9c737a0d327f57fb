package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verify"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

func fileWith(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *fencedWorld) exec(statements ...string) {
	for _, s := range statements {
		_, err := w.db.Exec(s)
		require.NoError(w.t, err)
	}
}

func (w *fencedWorld) verifyArgs(mapping string, args ...string) []string {
	return append(append([]string{"--server", w.Admin, "--timeout", "20s", "verify", fileWith(w.t, mapping), "--grace", "0s"}, w.flags...), args...)
}

// verify returns all output of a command that must have an exit code.
func (w *fencedWorld) verify(want int, mapping string, args ...string) string {
	w.t.Helper()
	code, out, errs := leasectl(w.t, w.verifyArgs(mapping, args...)...)
	require.Equal(w.t, want, code, out+errs)
	if want == 1 || want == 2 {
		return out + errs
	}
	return out
}

func (w *fencedWorld) fetch(path string) (body []byte, status int) {
	res, err := http.Get("http://" + w.Admin + path)
	require.NoError(w.t, err)
	defer res.Body.Close()
	body, err = io.ReadAll(res.Body)
	require.NoError(w.t, err)
	return body, res.StatusCode
}

func fetched[T any](w *fencedWorld, path string) (reply T) {
	body, status := w.fetch(path)
	require.Equal(w.t, http.StatusOK, status, "%s", body)
	require.NoError(w.t, json.Unmarshal(body, &reply))
	return reply
}

// emptySQLite is a server, and a database for queries that need no table.
func emptySQLite(t *testing.T) *fencedWorld {
	p := process.Start(t, process.Options{Flags: []string{"--ephemeral", "--shards", "4"}})
	return &fencedWorld{Process: p, t: t, flags: []string{"--sqlite", fileWith(t, "")}}
}

const shopMapping = `namespace = "shop/"
[[rule]]
key = "item@{tenant}:{sku}"
query = "SELECT about, unit_price, weight, sold, since, note FROM item WHERE sku = {sku} AND tenant = {tenant}"
version = 3
[[rule]]
key = "sku:{n:int}"
query = "SELECT sku FROM item WHERE n = {n}"
format = "bytes"
[[rule]]
key = "numbers:{from}"
query = "SELECT n FROM item WHERE n >= {from} ORDER BY n"
`

// fillShop fills the table, and the cache in all ways that the Go client has.
func (w *fencedWorld) fillShop() {
	type item struct {
		About     string
		UnitPrice float64
		Weight    float32
		Sold      bool
		Since     time.Time
		Note      *string
	}
	t, ctx := w.t, w.t.Context()
	row := item{strings.Repeat("long ", 100), 12.5, 0.1, true, time.Date(2024, 5, 1, 12, 0, 0, 0, time.UTC), nil}
	w.exec("CREATE TABLE item (n INT, tenant TEXT, sku TEXT, about TEXT, unit_price DECIMAL(8,2), weight FLOAT4, sold BOOL, since TIMESTAMP NULL, note TEXT)",
		"INSERT INTO item VALUES (1, 'a:b', 'x y', '"+row.About+"', 12.50, 0.1, TRUE, '2024-05-01 12:00:00', NULL)")
	c, err := client.New(client.Options{Addr: w.Listen, Namespace: "shop/", NegativeTTL: time.Hour, RequestTimeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	items := cache.NewBatch(c, "item", func(context.Context, []string) (map[string]item, error) {
		return map[string]item{"x y": row}, nil
	}, cache.Compress(10), cache.Version(3), cache.MissingTTL(time.Hour)).Tenant("a:b")
	_, err = items.GetMany(ctx, []string{"x y", "new", "' OR ''='"})
	require.NoError(t, err)
	_, err = cache.New(c, "numbers", func(context.Context, int) ([]int, error) { return []int{1}, nil }).Get(ctx, 0)
	require.NoError(t, err)
	_, err = c.Get(ctx, "sku:1", func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte("x y")}, nil })
	require.NoError(t, err)
	_, err = c.Get(ctx, "sku:2", func(context.Context, string) (client.Value, error) { return client.Value{}, client.ErrNotFound })
	require.ErrorIs(t, err, client.ErrNotFound)
}

func TestVerify(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		w.fillShop()
		before := fetched[api.Status](w, api.PathStatus)
		require.Equal(t, "6 same, 0 different, 0 not compared\n", w.verify(0, shopMapping))
		after := fetched[api.Status](w, api.PathStatus)
		// The client of fillShop asks for the map in the background, and that request may arrive after its end.
		delete(before.Commands, "lm")
		delete(after.Commands, "lm")
		require.Equal(t, []any{before.Reads, before.Leases, before.Commands}, []any{after.Reads, after.Leases, after.Commands})
		require.False(t, fetched[api.Inspect](w, api.PathInspect+"?key=shop/sku:1").Value.Fetched)

		w.exec("UPDATE item SET unit_price = 12.51", "INSERT INTO item (n, tenant, sku) VALUES (2, 'a:b', 'new')")
		out := w.verify(3, shopMapping, "--no-metrics")
		require.Regexp(t, `shop/item@a%3Ab:x%20y +[\d.]+s +unit_price +12.5 +12.51\n`, out)
		require.Regexp(t, `shop/item@a%3Ab:new .* not found +1 row\n`, out)
		require.Regexp(t, `shop/sku:2 .* not found +1 row\n`, out)
		require.Regexp(t, `shop/numbers:0 .* 1 row +2 rows\n`, out)

		var r verifyOutput
		require.NoError(t, json.Unmarshal([]byte(w.verify(3, shopMapping, "--invalidate", "-o", "json")), &r))
		require.True(t, r.Finished)
		require.EqualValues(t, 4, r.Invalidated)
		require.Positive(t, r.Differences[0].AgeMS)
		require.Contains(t, w.verify(0, shopMapping), "2 same, 0 different")
		metrics, _ := w.fetch("/metrics")
		require.Contains(t, string(metrics), `leasecache_verify_values_total{result="different"} 4`+"\n")

		w.testVerifyCannotWrite()
	})
}

func (w *fencedWorld) testVerifyCannotWrite() {
	query := "WITH one AS (SELECT 1) DELETE FROM item RETURNING n"
	if w.flags[0] == "--mysql" {
		w.exec("CREATE FUNCTION wipe() RETURNS INT BEGIN DELETE FROM item; RETURN 1; END")
		query = "SELECT wipe()"
	}
	require.Regexp(w.t, `(?i)the query for k fails: .*read.?only`, w.verify(1, fmt.Sprintf(`rule = [{key = "k", query = %q}]`, query)))
}

// Each value is what a loader in some language makes of the first expression. The second one is a real change.
func TestVerifyColumnTypes(t *testing.T) {
	type column struct{ cached, same, changed string }
	columns := map[string][]column{
		"--sqlite": {
			{`0.36640625`, "0.36640625", "0.3664063"},
			{`-0.0`, "0.00", "-0.19"},
		},
		"--postgres": {
			{`0.36640625`, "0.36640625::float8", "0.3664063::float8"},
			{`-0.0`, "0.00", "-0.19"},
			{`3.3333333333333335e-7`, "1 / 3000000.0000000000000000000000000000", "1 / 3000001.0"},
			{`"NaN"`, "'NaN'::float8", "1::float8"},
			{`"NaN"`, "'NaN'::numeric", "1::numeric"},
			{`"-Infinity"`, "'-Infinity'::float8", "'NaN'::float8"},
			{`"dark"`, `'"dark"'::jsonb`, `'"light"'::jsonb`},
			{`{"a":{"c":1,"b":2}}`, `'{"b":2, "c":1.0}'::json AS a`, `'{"b":2}'::json AS a`},
			{`"2024-05-01T12:00:00.123Z"`, "timestamptz '2024-05-01 14:00:00.123756+02'", "timestamptz '2024-05-01 14:00:00.124+02'"},
			{`"2024-05-01 14:00:00+02"`, "timestamptz '2024-05-01 12:00:00.5Z'", "timestamptz '2024-05-01 14:00:00Z'"},
		},
		"--mysql": {
			{`1.234567`, "CAST(1.234567 AS FLOAT)", "CAST(1.23457 AS FLOAT)"},
			{`-0.0`, "0.00", "-0.19"},
			{`"2024-05-01T12:00:00.123Z"`, "TIMESTAMP '2024-05-01 12:00:00.123756'", "TIMESTAMP '2024-05-01 12:00:00.122999'"},
		},
	}
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		var same, changed string
		all := columns[w.flags[0]]
		for i, c := range all {
			require.Equal(t, "STORED", w.send(fmt.Sprintf("set k%d:1 0 0 %d\r\n%s", i, len(c.cached), c.cached)))
			rule := func(column string) string {
				return fmt.Sprintf("[[rule]]\nkey = 'k%d:{n:int}'\nquery = %q\n", i, "SELECT "+column+" FROM (SELECT 1 AS n) one WHERE n = {n}")
			}
			same, changed = same+rule(c.same), changed+rule(c.changed)
		}
		require.Equal(t, fmt.Sprintf("%d same, 0 different, 0 not compared\n", len(all)), w.verify(0, same))
		require.Contains(t, w.verify(3, changed), fmt.Sprintf("0 same, %d different, 0 not compared", len(all)))
	})
}

// MySQL does not notice that the client of a query has left. Without a limit there, each key would add a running query.
func TestVerifyLeavesNoQueryRunning(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		running := "SELECT COUNT(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT SUM(a.n%'"
		switch w.flags[0] {
		case "--sqlite": // it has no server
			return
		case "--mysql":
			running = "SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'SELECT SUM(a.n%'"
		}
		w.exec("CREATE TABLE t (n INT)", "INSERT INTO t VALUES (1)"+strings.Repeat(", (1)", 999))
		src := w.open()
		m, err := mapping.Parse([]byte(`rule = [{key = "k", query = "SELECT SUM(a.n + b.n + c.n + d.n) FROM t a, t b, t c, t d"}]`))
		require.NoError(t, err)
		job := verify.Job{Mapping: m, Database: verify.Database{DB: src.DB, Dialect: src.Dialect, Timeout: 200 * time.Millisecond}}
		require.Eventually(t, func() bool { // on a busy machine the time may be over before the query begins
			return strings.Contains(job.Run(t.Context(), verify.NewState()).Error(), "the query for k fails")
		}, time.Minute, time.Millisecond)
		require.Eventually(t, func() bool {
			var n int
			return w.db.QueryRow(running).Scan(&n) == nil && n == 0
		}, time.Minute, 20*time.Millisecond)
	})
}

const echoMapping = `rule = [{key = "session:{id}", ignore = true}, {key = "k:{id}", query = "SELECT json({id})"}]`

func TestVerifyFailsWithAPrefixThatNoKeyHas(t *testing.T) {
	w := emptySQLite(t)
	w.verify(0, echoMapping)
	code, _, errs := leasectl(t, w.verifyArgs(echoMapping, "--prefix", "k:*")...)
	require.Equal(t, 4, code)
	require.Contains(t, errs, `no key begins with "k:*"`)
}

func TestVerifyRefusesReplicas(t *testing.T) {
	w := emptySQLite(t)
	if database.Replicated.Wanted(t) {
		db := database.Replicated.New(t)
		w.flags = []string{"--postgres", db.DSN(database.LaggingReplica(t))}
		require.Contains(t, w.verify(1, echoMapping), "connect to the primary")
	}
	if database.MariaDB.Wanted(t) {
		w.flags = []string{"--mysql", database.MariaDB.New(t).DSN("")}
		w.db = w.open().DB
		w.exec("SET GLOBAL read_only = 1") // so this test must not be parallel
		defer w.exec("SET GLOBAL read_only = 0")
		require.Contains(t, w.verify(1, echoMapping), "connect to the primary")
	}
}

func TestVerifySaysWhatItCannotCompare(t *testing.T) {
	w := emptySQLite(t)
	set := func(key, value string) {
		require.Equal(t, "STORED", w.send(fmt.Sprintf("set %s 0 0 %d\r\n%s", key, len(value), value)))
	}
	w.verify(0, echoMapping)
	set("other\u009b2J", "1")
	set("session:1", "1")
	w.verify(4, echoMapping)
	set("k:1", "1")
	w.verify(0, echoMapping)
	set("k:2", "\x01gob")
	set("k:%h00ff", "1")
	set("k:word", "1")
	out := w.verify(4, echoMapping)
	for _, line := range []string{`no rule +1 +- +"other\\u009b2J"`, `ignored +1`, `unreadable value .* k:2 +not JSON`, `unusable key .* hash`, `query failed .* k:word`, `1 same`} {
		require.Regexp(t, line, out)
	}
	set("k:3", "\"\u009b2J\"")
	require.NotContains(t, w.verify(3, echoMapping, "--prefix", "k:3"), "\u009b")

	require.Contains(t, w.verify(2, "rule = 1 1"), "line 1")
	require.Contains(t, w.verify(2, echoMapping, "--rate", "0"), "--rate must be")
	require.Contains(t, w.verify(2, echoMapping, "--state", fileWith(t, "{}")), "name another file")
}

func TestVerifyResumes(t *testing.T) {
	w := emptySQLite(t)
	for i := range 100 {
		w.send(fmt.Sprintf("set k:%d 0 0 1\r\n7", i))
	}
	state := filepath.Join(t.TempDir(), "state")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	args, ended := w.verifyArgs(echoMapping, "--state", state, "--grace", "1h"), make(chan int, 1)
	go func() { ended <- run(ctx, args, io.Discard, io.Discard) }()
	require.Eventually(t, func() bool { _, err := os.Stat(state); return err == nil }, time.Minute, time.Millisecond)
	interrupt()
	require.Equal(t, 1, <-ended)

	require.Contains(t, w.verify(2, shopMapping, "--state", state), "remove it to start again")
	require.Contains(t, w.verify(3, echoMapping, "--state", state, "--rate", "10000"), "1 same, 99 different, 0 not compared")
	require.NoFileExists(t, state)
}

func TestVerifyLargeValues(t *testing.T) {
	w := emptySQLite(t)
	for i := range 7 {
		require.Equal(t, "STORED", w.send(fmt.Sprintf("set k:%d 0 0 900000\r\n%900000d", i, i)))
	}
	require.Contains(t, w.verify(0, echoMapping), "7 same")
	for _, wrong := range []string{"?key64=!", "?key64=", "/part?key=k:1&offset=-1", "?" + url.Values{"key64": strings.Fields(strings.Repeat("YQ== ", api.MaxPeek+1))}.Encode()} {
		_, status := w.fetch(api.PathPeek + wrong)
		require.Equal(t, http.StatusBadRequest, status, wrong)
	}
}

// verifyOutput is the JSON of verify.
type verifyOutput struct {
	Finished bool
	verify.Report
}
