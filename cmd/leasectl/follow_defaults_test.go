package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// L23: 1 R reads a row. 2 W changes it, and the follower invalidates. 3 R stores the old row with a plain command.
func TestSchedule_L23_PlainStoresOnlyInvalidateTheKeyOfARule(t *testing.T) {
	w := newFollowedWorld(t)
	w.follow(0, "install")
	w.start()
	for request, want := range map[string]string{
		"set shop/product:1 0 0 1\r\n1":     "NOT_STORED",
		"replace shop/product:1 0 0 1\r\n1": "NOT_STORED",
		"ms shop/product:1 1\r\n1":          "NS",
		"ms shop/product:1 1 MA\r\n1":       "NS",
		"md shop/product:1":                 "HD",
	} {
		awaitHit(w, w.products, 1, 120)
		require.Equal(t, want, strings.TrimSpace(ask(t, w.node, request)), request)
		require.Equal(t, "EN", strings.TrimSpace(ask(t, w.node, "mg shop/product:1")), request)
	}
	for request, want := range map[string]string{
		"add shop/product:1 0 0 1\r\n1":       "NOT_STORED",
		"ma shop/product:1 N60":               "NF",
		"add shop/product:1:lock 0 0 1\r\n1":  "STORED",
		"add shop/list:books:lock 0 0 1\r\n1": "STORED",
		"ma shop/product:count N60":           "HD",
	} {
		require.Equal(t, want, strings.TrimSpace(ask(t, w.node, request)), request)
	}
}

// L24: 1 R fills a key through a view. 2 A migration replaces the view. 3 No row changes, so the value stays.
func TestSchedule_L24_ChangedDefinitionsFlushTheirRules(t *testing.T) {
	w := newFollowedWorld(t)
	const price = "SELECT gross FROM Price WHERE id = "
	w.exec(`CREATE SCHEMA api; CREATE SCHEMA "Tax Office"; CREATE SCHEMA reports; ALTER DATABASE postgres SET search_path = api, public;
		CREATE FUNCTION "Tax Office".rate() RETURNS int LANGUAGE sql STABLE AS 'SELECT 1';
		CREATE FUNCTION public.taxed(n int) RETURNS int LANGUAGE plpgsql STABLE AS 'BEGIN RETURN n * "Tax Office".rate(); END';
		CREATE VIEW public.net AS SELECT id, cents FROM product;
		CREATE VIEW api.price AS SELECT id, taxed(cents) AS gross FROM net`)
	w.db.SetMaxIdleConns(0) // for the new search path
	w.mapping += fmt.Sprintf("[[rule]]\nkey = 'price:{id:int}'\nquery = '%s{id}'\ntrust = true\nfrom = [{ table = 'product' }]", price)
	prices := cacheOf[int](w, "price", price+"$1")
	w.follow(0, "install")
	w.start()
	isCached := func(key string) bool { return strings.TrimSpace(ask(t, w.node, "mg shop/"+key)) == "HD" }
	want := 120
	for _, step := range []struct {
		statement      string
		price          int
		prices, others bool // whether they stay
	}{
		{"CREATE VIEW reports.price AS SELECT 1; CREATE FUNCTION public.other() RETURNS int RETURN 1; CREATE TABLE id (); ANALYZE", 120, true, true},
		{"CREATE OR REPLACE VIEW api.price AS SELECT id, taxed(cents) + 1 AS gross FROM net", 121, false, true},
		{"CREATE OR REPLACE VIEW public.net AS SELECT id, cents + 1 AS cents FROM product", 122, false, true},
		{`CREATE OR REPLACE FUNCTION "Tax Office".rate() RETURNS int LANGUAGE sql STABLE AS 'SELECT 2'`, 243, false, true},
		{"DROP VIEW api.price; CREATE VIEW api.price AS SELECT id, cents AS gross FROM product", 120, false, true},
		{"CREATE POLICY sold ON product USING (cents > 0)", 120, false, false},
		{"ALTER POLICY sold ON product USING (cents > 1)", 120, false, false},
	} {
		awaitHit(w, prices, 1, want)
		awaitHit(w, w.products, 1, 120)
		w.exec(step.statement)
		require.Zero(t, run(t.Context(), []string{"--server", w.node.Admin, "follow", "wait"}, io.Discard, t.Output()))
		require.Equal(t, []bool{step.prices, step.others}, []bool{isCached("price:1"), isCached("product:1")}, step.statement)
		want = step.price
	}
}

func TestTheProcessListShowsNoDSN(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux lets a process hide its arguments")
	}
	w := newFollowedWorld(t)
	w.follow(0, "install")
	for _, more := range [][]string{nil, {"--postgres=" + w.dsn}} {
		line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", w.start(more...).cmd.Process.Pid))
		require.NoError(t, err)
		require.Contains(t, string(line), "--postgres\x00***")
		require.NotContains(t, string(line), w.server.Addr())
	}
}

func TestTheDSNComesFromAFileOrTheEnvironment(t *testing.T) {
	w := newFollowedWorld(t)
	args := w.args("install")
	args = args[:len(args)-2]
	fileWith := func(text string) string {
		path := filepath.Join(t.TempDir(), "dsn")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	ctl := func(env []string, more ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), process.Binary(t, "leasectl"), append(args, more...)...)
		cmd.Env = append(os.Environ(), env...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := ctl([]string{"LEASECTL_POSTGRES=" + w.dsn})
	require.NoError(t, err, out)
	out, err = ctl([]string{"LEASECTL_MYSQL=ignored"}, "--postgres-file", fileWith("\ufeff"+w.dsn+"\r\n"))
	require.NoError(t, err, out)
	out, err = ctl([]string{"LEASECTL_POSTGRES=" + w.dsn}, "--postgres", "")
	require.Error(t, err, "an unset variable of a script chooses no other database: %s", out)
	out, err = ctl([]string{"LEASECTL_POSTGRES=" + w.dsn}, "--postgres=", "--mysql=") // as the systemd unit does
	require.NoError(t, err, out)
	out, _ = ctl([]string{"LEASECTL_POSTGRES=" + w.dsn, "LEASECTL_MYSQL=other"})
	require.Contains(t, out, "set only one of")
	out, _ = ctl(nil, "--postgres-file", fileWith("first-secret\nsecond-secret"))
	require.Contains(t, out, "one line with a DSN")
	require.NotContains(t, out, "-secret")
}
