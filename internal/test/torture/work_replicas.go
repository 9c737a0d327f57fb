package main

import (
	"context"
	"database/sql"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

const (
	replicaReader  = "reader of a replica"
	loadsOnReplica = "loads on the replica"
)

// standby is the replica of the database, behind an address that stays.
type standby struct {
	server atomic.Pointer[database.Server]
	proxy  *database.Proxy
	db     *sql.DB
}

func (r *run) startStandby() {
	server, err := r.postgres.Clone("--write-recovery-conf")
	r.must(err)
	s := &r.standby
	s.server.Store(server)
	r.Cleanup(func() { r.stopDatabase(s.server.Load()) })
	s.proxy, err = database.NewProxy(server.Addr())
	r.must(err)
	r.Cleanup(s.proxy.Close)
	s.db, err = sql.Open("pgx", server.DSNThrough(s.proxy, "postgres"))
	r.must(err)
	r.Cleanup(func() { _ = s.db.Close() }) // the server is killed next
	// With some lag, a load that waits for too early a position gets a stale row.
	for _, statement := range []string{"ALTER SYSTEM SET recovery_min_apply_delay = '5ms'", "SELECT pg_reload_conf()"} {
		_, err = s.db.ExecContext(r.ctx, statement)
		r.must(err)
	}
}

// readerOfReplica updates a row, and reads it through a fence with a replica. The rows have no other reader, and none during a write, because a
// replica may show a commit before the primary does while the cache is down.
func readerOfReplica(r *run, rng *rand.Rand) func() {
	fence := sqlfence.Postgres(r.db, sqlfence.Options{LockTimeout: time.Second})
	fence.UseReplicas(r.standby.db)
	c, err := client.New(clientOptions(r.listen[:], fence))
	r.must(err)
	r.Cleanup(func() { _ = c.Close() }) // the nodes are killed next
	a := &app{run: r, client: c}
	rows := cache.New(c, r.replicated.name, sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int64) ([]byte, error) {
		found, err := scanVersions(tx.QueryContext(ctx, "SELECT id, version FROM item WHERE id = $1", id))
		return r.table.byID[id].value(found[id]), err
	}))
	return func() {
		row := pick(rng, r.replicated.rows...)
		var written versions
		err := rows.Update(r.ctx, row.id, fence.Write(func(ctx context.Context, tx sqlfence.Conn) (err error) {
			written, err = increment(ctx, tx, []int64{row.id})
			return err
		}))
		if err == nil {
			r.committed(written, replicaReader)
		}
		before := c.Stats().Replicas.OnReplica
		a.readFrom(rows, replicaReader, row)
		if c.Stats().Replicas.OnReplica > before {
			r.figures.add(loadsOnReplica, 1)
		}
	}
}

// pauseReplay lets the replica lag.
func pauseReplay(r *run, rng *rand.Rand) bool {
	if _, err := r.standby.db.ExecContext(r.ctx, "SELECT pg_wal_replay_pause()"); err != nil {
		return false
	}
	r.timeline.fault("the replica stops replaying")
	r.sleep(between(rng, 200*time.Millisecond, 2*time.Second))
	for r.running() {
		if _, err := r.standby.db.ExecContext(r.ctx, "SELECT pg_wal_replay_resume()"); err == nil {
			break
		}
		r.sleep(50 * time.Millisecond)
	}
	r.timeline.fault("the replica replays again")
	return true
}

// promoteReplica makes the replica a copy whose log runs ahead of the primary's. Then a new replica takes its address.
func promoteReplica(r *run, rng *rand.Rand) bool {
	s := &r.standby
	next, err := r.postgres.Clone("--write-recovery-conf") // it fails while the database restarts
	if err != nil {
		return false
	}
	_, err = s.db.ExecContext(r.ctx, "SELECT pg_promote()")
	if err == nil {
		r.timeline.fault("the replica is promoted")
		_, _ = s.db.ExecContext(r.ctx, "SELECT pg_switch_wal()") // the promotion alone is the fault
		r.sleep(between(rng, time.Second, 3*time.Second))
	}
	s.proxy.Redirect(next.Addr())
	r.stopDatabase(s.server.Swap(next))
	r.timeline.fault("a new replica has the address")
	return err == nil
}
