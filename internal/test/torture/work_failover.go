package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// The other workloads need versions that only grow, so a failover must keep their commits. The rows of this one are in an
// unlogged table, whose commits each failover and each crash loses.

const (
	lostReader   = "reader of lost rows"
	lostCommits  = "commits that the database has lost"
	hitsInNewOne = "hits after a loss of commits"

	// firstVersion is that of a row without commits. It grows with each start of the server, so a lost row has a lower one.
	firstVersion = "(extract(epoch FROM pg_postmaster_start_time()) * 1000)::bigint * 1000000"

	selectLost    = "SELECT " + firstVersion + " + coalesce(max(commits), 0) FROM lost WHERE id = $1"
	incrementLost = "INSERT INTO lost VALUES ($1, 1) ON CONFLICT (id) DO UPDATE SET commits = lost.commits + 1 " +
		"RETURNING " + firstVersion + " + commits"
)

// lookedAt is a fence that remembers the signs which it has told its client.
type lookedAt struct {
	*sqlFence
	mu    sync.Mutex
	signs map[uint64]bool
}

func (f *lookedAt) History(ctx context.Context) (uint64, error) {
	sign, err := f.sqlFence.History(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if sign != 0 {
		f.signs[sign] = true
	}
	return sign, err
}

// isKnown reports whether the reads of a client name this sign or a later one. A client counts a failover after it has taken the sign.
func (f *lookedAt) isKnown(c *client.Client, sign uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.signs[sign] && int(c.Stats().Warnings["failover"]) == len(f.signs)-1
}

// lostRows is a program that writes and reads those rows.
type lostRows struct {
	app
	fence  *lookedAt
	caches [2]*cache.Cache[int64, []byte] // without copies, and with them
	first  int64                          // the firstVersion that is the floor
	writes int64                          // since then
	losses int
}

func readerOfLostRows(r *run, rng *rand.Rand) func() {
	_, err := r.db.ExecContext(r.ctx, "CREATE UNLOGGED TABLE lost (id bigint PRIMARY KEY, commits bigint NOT NULL)")
	r.must(err)
	l := &lostRows{fence: &lookedAt{sqlFence: r.fence, signs: make(map[uint64]bool)}}
	c, err := client.New(clientOptions(r.listen[:], l.fence))
	r.must(err)
	r.Cleanup(func() { _ = c.Close() }) // the nodes are killed next
	l.app = app{run: r, client: c}
	load := sqlfence.Load(r.fence, func(ctx context.Context, tx sqlfence.Conn, id int64) ([]byte, error) {
		var version int64
		err := tx.QueryRowContext(ctx, selectLost, id).Scan(&version)
		return r.table.byID[id].value(version), err
	})
	l.caches = [...]*cache.Cache[int64, []byte]{cache.New(c, r.lost.name, load), cache.New(c, r.lost.name, load, cache.Near())}
	return func() {
		if !l.noteHistory() {
			_, _ = c.Peek(r.ctx, "probe") // a client looks only while it reads
		}
		if l.first == 0 { // a value without a sign is not covered
			return
		}
		l.write(pick(rng, r.lost.rows...))
		before := c.Stats().Hits
		for _, row := range r.lost.rows {
			l.readFrom(pick(rng, l.caches[:]...), lostReader, row)
		}
		if l.losses > 0 {
			r.figures.add(hitsInNewOne, int64(c.Stats().Hits-before))
		}
	}
}

// noteHistory raises the floors if the client knows the present history, and reports whether it does. It needs no clock.
func (l *lostRows) noteHistory() bool {
	r := l.run
	var first int64
	if r.db.QueryRowContext(r.ctx, "SELECT "+firstVersion).Scan(&first) != nil {
		return false
	}
	if first == l.first {
		return true
	}
	if sign, err := r.fence.History(r.ctx); err != nil || !l.fence.isKnown(l.client, sign) {
		return false
	}
	for _, row := range r.lost.rows {
		row.raise(first, "the client's new sign")
	}
	if l.first != 0 {
		l.losses++
		r.figures.add(lostCommits, l.writes)
	}
	l.first = first
	l.writes = 0
	return true
}

func (l *lostRows) write(row *row) {
	var version int64
	err := l.caches[0].Update(l.run.ctx, row.id, l.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		return tx.QueryRowContext(ctx, incrementLost, row.id).Scan(&version)
	}))
	if err == nil {
		l.writes++
		row.raise(version, "an update")
	}
}

// recovery lets PostgreSQL replay its log and promote itself, without a time in which it answers as a standby. It removes itself, so that
// no replica inherits it.
const recovery = `hot_standby = off
restore_command = 'false'
recovery_end_command = ': > postgresql.auto.conf'
`

// failOver kills PostgreSQL, and promotes a server on its files. That begins a new timeline at the same address.
func failOver(r *run, _ *rand.Rand) bool {
	r.timeline.fault("the primary is killed")
	r.must(r.postgres.PowerCut(func(data string) error {
		return errors.Join(
			os.WriteFile(filepath.Join(data, "postgresql.auto.conf"), []byte(recovery), 0o600),
			os.WriteFile(filepath.Join(data, "recovery.signal"), nil, 0o644))
	}))
	r.timeline.fault("a new primary is up")
	return true
}
