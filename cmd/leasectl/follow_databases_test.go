package main

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
)

// onServers runs a test on a server of each kind.
func onServers(t *testing.T, kinds map[string]*database.Kind, test func(*testing.T, *database.Kind)) {
	t.Parallel()
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) { test(t, kind) })
	}
}

var (
	allDatabases   = map[string]*database.Kind{"PostgreSQL": database.Postgres, "MariaDB": database.MariaDB, "MySQL": database.MySQL}
	mysqlDatabases = map[string]*database.Kind{"MariaDB": database.MariaDB, "MySQL": database.MySQL}
)

// settle returns when all earlier commits are invalidated, and the follower knows the tables as they are.
func (w *followedWorld) settle() {
	w.t.Helper()
	for range 2 {
		require.Zero(w.t, run(w.t.Context(), []string{"--server", w.node.Admin, "follow", "wait"}, io.Discard, w.t.Output()))
	}
}

func (w *followedWorld) has(key string) bool { return ask(w.t, w.node, "mg shop/"+key) == "HD" }

// TestFollowerOnEachDatabase is what users may expect, whatever their database is. Its steps share one server, and build on each other.
func TestFollowerOnEachDatabase(t *testing.T) {
	onServers(t, allDatabases, func(t *testing.T, kind *database.Kind) {
		w := newFollowedWorldOn(t, kind)
		w.exec("CREATE TABLE rate (id int PRIMARY KEY, n int); INSERT INTO rate VALUES (1, 1)")
		w.mapping += `[[rule]]
			key  = "page:{name}"
			from = [{ table = "product", tag = "category:{category}" }]
			[[rule]]
			key  = "gross:{id:int}"
			from = [{ table = "product" }, { table = "rate", flush = true }]`
		require.Contains(t, w.follow(1, "run"), "follow install")
		w.exec(w.printed("install"))
		require.Contains(t, w.follow(0, "install", "--print"), "the database needs no change")
		f := w.start("--bound", "2s")
		for _, step := range []func(*followedWorld, *runningFollower){followsRows, followsTagsAndFlushes, reportsFrequentFlushes, followsMigrations, outlivesItsDatabase, endsWithItsBound} {
			step(w, f)
		}
	})
}

// printed returns the SQL of a command, without its notes.
func (w *followedWorld) printed(verb string) string {
	return regexp.MustCompile(`(?m)^-- .*\n`).ReplaceAllString(w.follow(0, verb, "--print"), "")
}

func followsRows(w *followedWorld, f *runningFollower) {
	const art = "art, 50%"
	for _, step := range []struct {
		write    string
		products [3]int
		lists    [2]int
	}{
		{"SELECT 1", [3]int{120, 200, noRow}, [2]int{120, 200}},
		{"UPDATE product SET cents = 130 WHERE id = 1", [3]int{130, 200, noRow}, [2]int{130, 200}},
		{"INSERT INTO product VALUES (3, 'office', 5, 1)", [3]int{130, 200, 5}, [2]int{135, 200}},
		{"UPDATE product SET category = '" + art + "' WHERE id = 3", [3]int{130, 200, 5}, [2]int{130, 205}},
		{"DELETE FROM product WHERE id = 3", [3]int{130, 200, noRow}, [2]int{130, 200}},
		{"BEGIN; UPDATE product SET id = 3 WHERE id = 1; SAVEPOINT s; DELETE FROM product; ROLLBACK TO s; COMMIT", [3]int{noRow, 200, 130}, [2]int{130, 200}},
		{"UPDATE product SET id = 1, category = NULL WHERE id = 3", [3]int{130, 200, noRow}, [2]int{0, 200}},
		{"UPDATE product SET category = 'office' WHERE id = 1", [3]int{130, 200, noRow}, [2]int{130, 200}},
	} {
		w.exec(step.write)
		for i, want := range step.products {
			awaitHit(w, w.products, i+1, want)
		}
		awaitHit(w, w.lists, "office", step.lists[0])
		awaitHit(w, w.lists, art, step.lists[1])
	}
	require.Equal(w.t, 1, strings.Count(f.String(), "flushed"), "only at the start")
	w.exec("UPDATE product SET cents = 120 WHERE id = 1")
	w.settle()
	require.Equal(w.t, [2]bool{false, true}, [2]bool{w.has("product:1"), w.has("product:2")})

	dry := w.spawn("--dry-run").says(1, "flush:")
	w.exec("UPDATE product SET cents = 121 WHERE id = 1; UPDATE product SET cents = 120 WHERE id = 1")
	require.Zero(w.t, dry.says(2, ".product: shop/product:1 shop/list:office shop/gross:1 tag shop/category:office\n").end(syscall.SIGTERM))
}

func followsTagsAndFlushes(w *followedWorld, _ *runningFollower) {
	pages := cacheOf[string](w, "page", "SELECT count(*) FROM product WHERE category = $1").Tagged(func(name string, _ int) []string { return []string{"category:" + name} })
	gross := cacheOf[int](w, "gross", "SELECT cents * n FROM product, rate WHERE product.id = $1")
	awaitHit(w, pages, "office", 1)
	awaitHit(w, gross, 2, 200)
	w.exec("INSERT INTO product VALUES (4, 'office', 0, 2); UPDATE rate SET n = 2")
	awaitHit(w, pages, "office", 2)
	awaitHit(w, gross, 2, 400)
	require.True(w.t, w.has("product:2"))
}

func followsMigrations(w *followedWorld, _ *runningFollower) {
	w.exec("DELETE FROM brand WHERE id = 2") // a cascade
	awaitHit(w, w.products, 2, noRow)
	awaitHit(w, w.products, 1, 120)
	w.exec("TRUNCATE product")
	awaitHit(w, w.products, 1, noRow)
	w.exec("ALTER TABLE product DROP COLUMN cents; ALTER TABLE product ADD cents int DEFAULT 7; INSERT INTO product (id) VALUES (1), (2)")
	awaitHit(w, w.products, 1, 7)
	w.settle()
	awaitHit(w, w.products, 2, 7)
	w.exec("UPDATE product SET cents = 120 WHERE id = 1")
	awaitHit(w, w.products, 1, 120)
	require.True(w.t, w.has("product:2"), "rows name their keys again")
}

func outlivesItsDatabase(w *followedWorld, f *runningFollower) {
	require.NoError(w.t, w.server.Crash())
	w.await("the pool has dropped its connections", func() bool { return w.db.Ping() == nil })
	w.open(w.server)
	w.exec("UPDATE product SET cents = 140 WHERE id = 1")
	f.says(2, "msg=following")
	awaitHit(w, w.products, 1, 140)
}

func endsWithItsBound(w *followedWorld, first *runningFollower) {
	second := w.spawn("--bound", "2s").says(1, "msg=following")
	require.Contains(w.t, second.String(), "another follower is up to date")
	first.end(syscall.SIGKILL)
	w.exec("UPDATE product SET cents = 150 WHERE id = 1")
	awaitHit(w, w.products, 1, 150)
	require.NotContains(w.t, second.String(), "flushed")

	second.end(syscall.SIGKILL)
	w.exec("UPDATE product SET cents = 160 WHERE id = 1")
	time.Sleep(2 * time.Second)
	w.requirePrice(160)
	var doctor strings.Builder
	w.await("doctor", func() bool {
		doctor.Reset()
		run(w.t.Context(), []string{"--server", w.node.Admin, "doctor", w.flag, w.dsn}, &doctor, &doctor)
		return strings.Contains(doctor.String(), fmt.Sprint("follow run MAPPING ", w.flag, " DSN"))
	})
	require.NotContains(w.t, doctor.String(), "fence install")

	w.follow(0, "uninstall")
	awaitHit(w, w.products, 1, 160)
	require.Contains(w.t, w.follow(0, "uninstall", "--print"), "the database needs no change")
}

func reportsFrequentFlushes(w *followedWorld, _ *runningFollower) {
	require.Empty(w.t, w.findings("flushed-rule"))
	for range 15 {
		w.exec("INSERT INTO rate VALUES (99, 1)")
		w.exec("DELETE FROM rate WHERE id = 99")
	}
	w.awaitFindings("flushed-rule", "shop/gross: are flushed often, because of changes of rate")
	w.settle()
}
