package main

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

// mover moves the shards that the tag storm leaves alone. The cluster then moves others, to restore its balance.
func mover(r *run, rng *rand.Rand) func() {
	return func() { r.move(rng.IntN(nodeCount), pick(rng, pick(rng, commonShards, crowdedShards)...)) }
}

// move moves shards to a node, all at once, except those that are there. It reports whether one has moved.
func (r *run) move(to int, ids ...uint32) bool {
	m, err := process.ReadMap(r.listen[to])
	if err != nil || len(m.Owners) != shards {
		return false
	}
	var moves sync.WaitGroup
	var moved atomic.Bool
	for _, id := range ids {
		if m.Owners[id] < 0 || m.Nodes[m.Owners[id]].ID == nodeName(to) {
			continue
		}
		moves.Go(func() {
			r.timeline.move(id, "shard %d is to move from %s to %s", id, m.Nodes[m.Owners[id]].ID, nodeName(to))
			if err := r.command(to, api.PathMove, api.MoveRequest{Shard: id, Node: nodeName(to)}, rawTimeout+time.Second); err != nil {
				r.timeline.move(id, "the move of shard %d is not confirmed: %v", id, err)
				r.figures.add("errors: move", 1)
				return
			}
			r.timeline.move(id, "shard %d has moved to %s", id, nodeName(to))
			r.figures.add(movesDone, 1)
			moved.Store(true)
		})
	}
	moves.Wait()
	return moved.Load()
}
