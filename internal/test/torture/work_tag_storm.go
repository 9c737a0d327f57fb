package main

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	stormConns = 256
	stormRows  = 4 * stormConns // one batch of a move carries all those of a shard
	stormWaves = "waves of the tag storm"
)

// tagStorm sends lt on hundreds of connections to one node while shards move to that node. It looks for an lt that is
// acknowledged for a shard which it has missed. That needs a value with the tag in a moving shard, so all its rows are in
// a few shards. The next lt would remove a stale value, so each row has its own tag, and is read after each acknowledgement.
//
// It works in waves, so that the database gets a few statements for hundreds of lt. A wave ends with its moves.
func tagStorm(r *run, rng *rand.Rand) func() {
	var conns [nodeCount][stormConns]*rawConn
	for node := range conns {
		for i := range conns[node] {
			conns[node][i] = r.dial(node)
		}
	}
	node := 0
	used := r.storm.rows // by the last wave. The others still have a commit that waits for its lt
	return func() {
		node = nextStormNode(rng, node)
		if !conns[node][0].invalidate("lt", "probe", nil, "HD") {
			for _, c := range conns[node] {
				c.Close() // the node may have restarted
			}
			return // a wave would only take CPU time from the recovery
		}
		written, err := increment(r.ctx, r.db, idsOf(used))
		if err != nil {
			return
		}
		for _, row := range used {
			row.sawCommitted(written[row.id], "the tag storm")
		}

		w := wave{rows: r.storm.rows}
		var all sync.WaitGroup
		for _, c := range conns[node] {
			all.Go(func() { w.send(c) })
		}
		moved := r.move(node, stormShards...)
		w.over.Store(true)
		all.Wait()

		used = w.rows[:min(int(w.taken.Load()), len(w.rows))]
		for i, part := range slices.Collect(slices.Chunk(used, 128)) {
			all.Go(func() { conns[node][i].readThrough(part) })
		}
		all.Wait()
		if moved {
			r.figures.add(stormWaves, 1)
		}
	}
}

// wave has the rows whose tags the connections of a storm invalidate, each once.
type wave struct {
	rows  []*row
	taken atomic.Int64
	over  atomic.Bool
}

// send sends lt until the wave is over, or until an error.
func (w *wave) send(c *rawConn) {
	for !w.over.Load() {
		i := int(w.taken.Add(1)) - 1
		if i >= len(w.rows) {
			return
		}
		if !c.invalidate("lt", w.rows[i].tag, w.rows[i:i+1], "HD") {
			c.run.figures.add("errors: lt of the tag storm", 1)
			return
		}
		c.run.figures.add(tagBumps, 1)
	}
}

// nextStormNode returns another node, mostly one with a goroutine for each connection: there hundreds of lt run at once.
func nextStormNode(rng *rand.Rand, last int) int {
	for {
		if node := rng.IntN(nodeCount); node != last && (transports[node] == "goroutines" || rng.IntN(5) == 0) {
			return node
		}
	}
}
