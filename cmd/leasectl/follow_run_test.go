package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

// 1 A product moves from list A to B. 2 Only B is invalidated. 3 A stays old.
func TestSchedule_L10_OldAndNewRows(t *testing.T) {
	w := newFollowedWorld(t)
	f := w.start()
	const art = "art, 50%"
	long := strings.Repeat("x", 5000)
	for _, step := range []struct {
		write    string
		products [3]int
		lists    [3]int
	}{
		{"SELECT", [3]int{120, 200, noRow}, [3]int{120, 200, 0}},
		{"UPDATE product SET cents = 130 WHERE id = 1", [3]int{130, 200, noRow}, [3]int{130, 200, 0}},
		{"INSERT INTO product VALUES (3, 'office', 5)", [3]int{130, 200, 5}, [3]int{135, 200, 0}},
		{"DELETE FROM product WHERE id = 3", [3]int{130, 200, noRow}, [3]int{130, 200, 0}},
		{"UPDATE product SET id = 3 WHERE id = 1", [3]int{noRow, 200, 130}, [3]int{130, 200, 0}},
		{"UPDATE product SET category = '" + long + "' WHERE id = 3", [3]int{noRow, 200, 130}, [3]int{0, 200, 130}},
		{"UPDATE product SET cents = 7 WHERE id = 3", [3]int{noRow, 200, 7}, [3]int{0, 200, 7}}, // the category is in TOAST
		{"UPDATE product SET category = NULL WHERE id = 3", [3]int{noRow, 200, 7}, [3]int{0, 200, 0}},
		{"DELETE FROM brand WHERE id = 2", [3]int{noRow, noRow, 7}, [3]int{0, 0, 0}},
		{"INSERT INTO product SELECT n, 'bulk', 1 FROM generate_series(5000, 1, -1) n WHERE n <> 3", [3]int{1, 1, 7}, [3]int{0, 0, 0}},
	} {
		w.exec(step.write)
		for i, name := range []string{"office", art, long} {
			awaitHit(w, w.products, i+1, step.products[i])
			awaitHit(w, w.lists, name, step.lists[i])
		}
		w.exec("VACUUM ANALYZE product")
	}
	require.Zero(t, f.end(syscall.SIGTERM))
	require.Equal(t, 1, strings.Count(f.String(), "flushed"), "only at the start")
	w.awaitRows("0", "pg_replication_slots")
}

// 1 The commit is logged. 2 Its key is invalidated. 3 R fills the old row. 4 The commit becomes visible.
func TestSchedule_L1_CommitThatIsNotYetVisible(t *testing.T) {
	w := newFollowedWorld(t, absentStandby...)
	w.start("--bound", "5m")
	show := w.commitInvisibly("UPDATE product SET cents = 130 WHERE id = 1")
	w.awaitRows("1", "pg_stat_replication WHERE write_lsn >= '"+w.text("SELECT pg_current_wal_lsn()")+"'")
	awaitHit(w, w.products, 1, 120)
	show()
	awaitHit(w, w.products, 1, 130)
}

// 1 W's commit precedes the slot, and is not visible. 2 The flush. 3 R fills v0. 4 The commit becomes visible, and is never streamed.
func TestSchedule_L5_StartWaitsForOlderTransactions(t *testing.T) {
	w := newFollowedWorld(t, absentStandby...)
	awaitHit(w, w.products, 1, 120)
	w.follow(0, "install")
	show := w.commitInvisibly("UPDATE product SET cents = 130 WHERE id = 1")
	w.spawn().says(1, "waiting for older").end(syscall.SIGKILL)
	w.awaitRows("0", "pg_replication_slots")
	f := w.spawn().says(1, "waiting for older")
	require.NotContains(t, f.String(), "flushed")
	require.False(t, w.serves("product:1"))
	show()
	awaitHit(w, w.products, 1, 130)
}

// 1 ALTER … USING cents * 100. 2 Nothing is streamed. 3 The value stays.
func TestSchedule_L6_ChangesThatAreNotStreamed(t *testing.T) {
	w := newFollowedWorld(t)
	f := w.start()
	publication := w.text("SELECT pubname FROM pg_publication")
	awaitHit(w, w.products, 1, 120)
	w.exec("ALTER TABLE product ALTER cents TYPE int USING cents * 100")
	awaitHit(w, w.products, 1, 12000)
	w.exec("ALTER TABLE product DROP cents, ADD cents int DEFAULT 3")
	awaitHit(w, w.products, 1, 3)
	w.exec(fmt.Sprintf("ALTER PUBLICATION %s DROP TABLE product; UPDATE product SET cents = 4; ALTER PUBLICATION %[1]s ADD TABLE product", publication))
	awaitHit(w, w.products, 1, 4)

	w.exec("ALTER TABLE product REPLICA IDENTITY DEFAULT")
	f.says(3, "a table has changed")
	awaitHit(w, w.lists, "office", 4)
	w.exec("UPDATE product SET category = 'art'")
	awaitHit(w, w.lists, "office", 0)
	f.says(1, "lacks the values")

	w.exec("ALTER TABLE product RENAME TO old; CREATE TABLE product (LIKE old INCLUDING ALL); INSERT INTO product (id, cents) VALUES (1, 5)")
	f.says(1, "lacks changes of public.product")
	w.follow(0, "install")
	f.says(3, "msg=following")
	awaitHit(w, w.products, 1, 5)
	w.exec("TRUNCATE product")
	awaitHit(w, w.products, 1, noRow)
}

// 1 W waits for the follower. 2 The follower waits until W is visible.
func TestSchedule_L7_NoCommitWaitsForTheFollower(t *testing.T) {
	w := newFollowedWorld(t, "synchronous_commit=local")
	f := w.start()
	w.exec("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (a,*)'")
	w.exec("SELECT pg_reload_conf()")
	f.says(1, "commits would wait")
	w.awaitRows("0", "pg_stat_replication")
	require.Contains(t, w.follow(1, "run"), "synchronous_standby_names")
}

func TestFollowerReconnects(t *testing.T) {
	w := newFollowedWorld(t)
	w.db.SetMaxIdleConns(0)
	nodes := process.StartCluster(t, process.ForFollower())
	w.use(nodes.Nodes[0])
	proxy, err := database.NewProxy(w.server.Addr())
	require.NoError(t, err)
	defer proxy.Close()
	w.follow(0, "install")
	w.exec("CREATE ROLE follower LOGIN REPLICATION")
	w.dsn = w.server.DSNThrough(proxy, "postgres") + "&user=follower"
	w.spawn().says(1, "msg=following")
	awaitHit(w, w.products, 1, 120)

	require.NoError(t, w.server.Crash())
	w.exec("UPDATE product SET cents = 130")
	awaitHit(w, w.products, 1, 130)

	proxy.CutAll()
	w.exec("UPDATE product SET cents = 140")
	awaitHit(w, w.products, 1, 140)

	require.NoError(t, w.node.Stop()) // it saves its values
	w.exec("UPDATE product SET cents = 150")
	nodes.Start(0)
	awaitHit(w, w.products, 1, 150)
}

func TestFollowerDryRun(t *testing.T) {
	w := newFollowedWorld(t)
	w.mapping += `[[rule]]
		key = "raw:{category:raw}"
		from = [{ table = "public.product" }]`
	awaitHit(w, w.products, 1, 120)
	w.exec(w.follow(0, "install", "--print"))
	f := w.spawn("--dry-run").says(1, "msg=following")
	w.exec(`UPDATE product SET category = E'\x1b[2J\r\n', cents = 1 WHERE id = 1`)
	f.says(1, `UPDATE public.product: shop/product:1 shop/list:%1B[2J%0D%0A shop/list:office "shop/raw:\x1b[2J\r\n" shop/raw:office`)
	awaitHit(w, w.products, 1, 120)
}
