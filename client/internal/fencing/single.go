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

func (r *Raiser) fenceSingly(ctx context.Context, j *job) {
	select {
	case r.places <- struct{}{}:
	case <-ctx.Done():
		j.err = routing.ErrClosed
		return
	}
	leave := sync.OnceFunc(func() { <-r.places })
	defer leave()
	defer time.AfterFunc(stuckAfter, leave).Stop()

	r.begin(j)
	ctx, cancel := context.WithTimeout(ctx, j.length)
	defer cancel()
	id := r.shardOf(j.first.Cluster, j.first.Key)
	j.err = r.config.One(ctx, j.first.Cluster.ID, id, j.tokens[id])
	if j.err == nil {
		j.raised = []uint32{id}
	}
}
