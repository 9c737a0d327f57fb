package main

import (
	"math/rand/v2"
	"time"

	"github.com/leasecache/leasecache/internal/test/wire"
	"github.com/leasecache/leasecache/server/admin/api"
)

// flushAll is an invalidation of all rows, so its acknowledgement raises their floors.
func flushAll(r *run, rng *rand.Rand) bool {
	node := rng.IntN(nodeCount)
	c := rawConn{Pipeline: wire.Pipeline{Addr: r.listen[node], Timeout: rawTimeout}, run: r, node: nodeName(node)}
	defer c.Close()
	r.timeline.fault("flush_all is sent to %s", c.node)
	ok := c.invalidate("flush_all", "0", r.table.all, "OK")
	r.timeline.fault("flush_all is acknowledged: %v", ok)
	return ok
}

// flushDoubt is `leasectl flush --doubt`, and raises the floors like flushAll.
func flushDoubt(r *run, rng *rand.Rand) bool {
	const wait = 5 * time.Second
	node, in := rng.IntN(nodeCount), beginInvalidation(r.table.all...)
	r.timeline.fault("flush --doubt is sent to %s", nodeName(node))
	err := r.command(node, api.PathFlush, api.FlushRequest{Doubt: true, WaitMS: wait.Milliseconds()}, 2*wait)
	r.timeline.fault("flush --doubt is acknowledged: %v", err == nil)
	return in.acknowledgedUnless(err, "flush --doubt")
}

// restartDatabase kills PostgreSQL, which keeps its logged commits and loses its open transactions and locks.
func restartDatabase(r *run, _ *rand.Rand) bool {
	r.timeline.fault("the database is killed")
	r.must(r.postgres.Crash())
	if r.mariaDB != nil {
		r.must(r.mariaDB.server.Crash())
	}
	r.timeline.fault("the database is up")
	return true
}
