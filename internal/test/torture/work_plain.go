package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/test/wire"
	"github.com/leasecache/leasecache/shard"
)

const (
	pipelinedDeletes = "pipelined deletes"
	storesInDoubt    = "plain stores in doubt"
	survivedFence    = "plain values that have survived a fence"
)

// leastRetry is how long a node retries a forwarded delete with noreply before it may give up.
const leastRetry = 100 * time.Millisecond

// pipelinedDeleter changes many rows and deletes them with noreply, as pymemcache does, while one of their shards moves.
func pipelinedDeleter(r *run, rng *rand.Rand) func() {
	conns := r.dialAll()
	return func() {
		c, rows, to := pick(rng, conns...), r.pipelined.rows, rng.IntN(nodeCount)
		for some := range slices.Chunk(rows, 16) { // a shard of these small nodes has room for few leases
			c.readThrough(some)
		}
		written, _ := increment(r.ctx, r.db, idsOf(rows)) // after an error the oracle learns nothing
		r.committed(written, "a writer that then pipelines deletes")
		var move sync.WaitGroup
		id := pick(rng, rows...).shard
		move.Go(func() { r.move(to, id) })
		for some := range slices.Chunk(rows, 4) {
			c.deleteQuietly(some)
		}
		move.Wait()
		c.get(rows)
	}
}

// deleteQuietly deletes each row with noreply, and reads it in the same pipeline.
//
// No reply acknowledges these deletes, but two facts together do. The node has served a delete before and after them, so
// it was neither starting nor stopping. And it has replied within leastRetry, so it has given up none.
func (c *rawConn) deleteQuietly(rows []*row) {
	requests := []byte("delete first\r\n")
	for _, row := range rows {
		requests = fmt.Appendf(requests, "delete %[1]s noreply\r\nmg %[1]s\r\n", row.key)
	}
	in, began := beginInvalidation(rows...), time.Now()
	if !c.send(append(requests, "delete last\r\n"...)) {
		return
	}
	served := true
	for range len(rows) + 2 {
		reply, ok := c.receive("NOT_FOUND", "HD", "EN")
		if !ok {
			return
		}
		served = served && reply.Code() != "SERVER_ERROR"
	}
	if served && time.Since(began) < leastRetry {
		in.acknowledged("delete noreply at " + c.node)
		c.run.figures.add(pipelinedDeletes, int64(len(rows)))
	}
}

// plainStorer stores new keys in shards that are in doubt. Faults and evictions may remove any of them, but the fence must
// leave some.
func plainStorer(r *run, rng *rand.Rand) func() {
	conns := r.dialAll()
	var stored ring[string]
	return func() {
		c, key := pick(rng, conns...), ""
		for key == "" || !slices.Contains(commonShards, uint32(shard.Of([]byte(key), shards))) {
			key = fmt.Sprint("plain:", rng.Uint64())
		}
		if c.inDoubt(key) && c.ask("set "+key+" 0 0 1\r\nx", "STORED").Code() == "STORED" && c.inDoubt(key) {
			stored.add(key, 64)
			r.figures.add(storesInDoubt, 1)
		}
		if keys := stored.all(); len(keys) > 0 {
			if key := pick(rng, keys...); c.ask("lg "+key+" p v", "QU", "EN", "VA").Code() == "VA" { // only after the doubt
				r.figures.add(survivedFence, 1)
			}
		}
	}
}

func (c *rawConn) inDoubt(key string) bool {
	_, doubt := c.ask("lg "+key+" p v", "QU", "EN", "VA").Flag("X")
	return doubt
}

// ask returns the reply to one request. A lost connection counts as SERVER_ERROR.
func (c *rawConn) ask(request string, expected ...string) wire.Reply {
	if c.send([]byte(request + "\r\n")) {
		if reply, ok := c.receive(expected...); ok {
			return reply
		}
	}
	return wire.Reply{Words: []string{"SERVER_ERROR"}}
}
