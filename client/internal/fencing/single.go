package fencing

import (
	"context"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/routing"
)

const (
	singlesAtOnce = 4
	// A fence that takes longer than stuckAfter gives up its place, so that its writer does not hold up other shards.
	stuckAfter = 250 * time.Millisecond
)

func (f *Fences) fenceSingly(ctx context.Context, j *job) {
	select {
	case f.places <- struct{}{}:
	case <-ctx.Done():
		j.err = routing.ErrClosed
		return
	}
	leave := sync.OnceFunc(func() { <-f.places })
	defer leave()
	defer time.AfterFunc(stuckAfter, leave).Stop()

	f.begin(j)
	ctx, cancel := context.WithTimeout(ctx, j.length)
	defer cancel()
	id := f.shardOf(j.first.cluster, j.first.key)
	j.err = f.config.Fencer.Fence(ctx, j.first.cluster.ID, id, j.tokens[id])
	if j.err == nil {
		f.Raised.Add(1)
		j.raised = []uint32{id}
	} else if f.config.Router.Context().Err() == nil {
		f.Failed.Add(1)
		f.config.Logger.Warn("leasecache: cannot fence the database; keys of this shard stay uncached",
			"shard", id, "token", j.tokens[id], "error", j.err)
	}
}
