package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
)

// The workload with package sqlcache, and its figures.
const (
	cachedQueries   = "cached queries"
	queryHits       = "cached queries: hits"
	queryWaits      = "cached queries: waits"
	queryMigrations = "cached queries: migrations"
)

const queriedView = "CREATE OR REPLACE VIEW queried AS SELECT id, version FROM queried_item"

// queriesOfARow depend on the row's marker, on markers that a probe finds, on the whole table, and on the substitute for
// a list that is too long.
var queriesOfARow = []string{
	"SELECT id, version FROM queried WHERE id = $1",
	"SELECT q.id, version FROM queried_link l JOIN queried q ON q.id = l.item WHERE l.name = $1",
	"SELECT id, version FROM queried WHERE id + 0 = $1",
	"SELECT id, version FROM queried WHERE id IN ($1" + missingIDs(100) + ") AND id IN ($1, -1)",
}

// missingIDs returns the end of an SQL list, with n ids that no row has.
func missingIDs(n int) (list string) {
	for id := range n {
		list += fmt.Sprint(", ", -1-id)
	}
	return list
}

// createQueriedTable moves the rows of the cached queries into a child of item. The writers of the other rows would leave whole tables no hit.
func (r *run) createQueriedTable() {
	_, err := r.db.ExecContext(r.ctx, "CREATE TABLE queried_item (PRIMARY KEY (id)) INHERITS (item); "+queriedView)
	r.must(err)
	_, err = r.db.ExecContext(r.ctx, "WITH moved AS (DELETE FROM item WHERE id = ANY($1) RETURNING *) INSERT INTO queried_item TABLE moved", idsOf(r.queried.rows))
	r.must(err)
	_, err = r.db.ExecContext(r.ctx, `CREATE TABLE queried_link AS SELECT -id AS id, id AS name, id AS item FROM queried_item;
		ALTER TABLE queried_link ADD PRIMARY KEY (id); CREATE INDEX ON queried_link (name)`)
	r.must(err)
}

// queryWriter writes in plain SQL, and reads through sqlcache. A version becomes the floor when Wait returns, or when the bound has passed.
func queryWriter(r *run, rng *rand.Rand) func() {
	var loads atomic.Int64
	var dbs []*sqlcache.DB
	var caches []*cache.Cache[int64, []byte]
	for _, a := range r.apps {
		db := sqlcache.Postgres(a.client, r.db, sqlcache.Options{})
		dbs, caches = append(dbs, db), append(caches, cache.New(a.client, "query", sqlcache.Load(db, func(ctx context.Context, q sqlcache.Conn, id int64) ([]byte, error) {
			loads.Add(1)
			found, err := scanVersions(q.QueryContext(ctx, queriesOfARow[id%int64(len(queriesOfARow))], id))
			return r.table.byID[id].value(found[id]), err
		})))
	}
	read := func(row *row) {
		before := loads.Load()
		pick(rng, r.apps...).readFrom(pick(rng, caches...), cachedQueries, row)
		if loads.Load() == before {
			r.figures.add(queryHits, 1)
		}
	}
	throughConnector, steps := connectorWriter(r, rng), 0
	return func() {
		steps++
		throughConnector()
		if rng.IntN(5) == 0 { // the values outlast this, under a new announcement
			_, _ = r.db.ExecContext(r.ctx, "DROP TABLE IF EXISTS scratch; CREATE TABLE scratch ()")
		}
		if steps%10 == 2 {
			if _, err := r.db.ExecContext(r.ctx, queriedView); err == nil {
				r.figures.add(queryMigrations, 1)
			}
		}
		changed := pick(rng, r.queried.rows...)
		r.readUntil(queryHits, func() { read(changed) })
		written, _ := increment(r.ctx, r.db, []int64{changed.id}) // after an error there are none
		r.committed(written, cachedQueries)
		in := beginInvalidation(changed)
		time.AfterFunc(followBound, func() { in.acknowledged("the end of the bound") })
		read(changed) // a load that races with the follower
		if rng.IntN(2) == 0 && pick(rng, dbs...).Wait(r.ctx) == nil {
			in.acknowledged("Wait")
			r.figures.add(queryWaits, 1)
		}
		read(changed)
		for _, row := range r.queried.rows {
			read(row)
		}
	}
}

// readUntil repeats a read for a short time, until a figure of hits has grown. Faults drop all queries so often that a write would otherwise
// seldom meet a cached one.
func (r *run) readUntil(hits string, read func()) {
	began, before := time.Now(), r.figures.snapshot()[hits]
	for r.figures.snapshot()[hits] == before && time.Since(began) < 2*time.Second && r.sleep(5*time.Millisecond) {
		read()
	}
}
