package fencing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/protocol"
)

// need is the fence for one lease or writer.
type need struct {
	cluster conn.Cluster
	on      *conn.Conn // has granted the lease; nil for a writer
	key     string
	token   uint64
	length  time.Duration // how long a fence may take
}

// target is a shard of a cluster, sweeps or allShards.
type target struct {
	cluster conn.Cluster
	shard   uint32
}

const sweeps, allShards = math.MaxUint32, math.MaxUint32 - 1

// job is one sweep or single fence, or the work of RaiseAll. The jobs of a target run in turn, so no shard is fenced twice at a
// time.
//
// INVARIANT: a need joins only a job that has not begun, so the fence is at least as high as its token.
type job struct {
	first    need
	tokens   map[uint32]uint64
	keys     map[uint32]string // for the reports
	length   time.Duration     // the longest of its needs
	hasBegun bool

	done   chan struct{}
	raised []uint32
	err    error

	reported  chan struct{}
	reportErr error
}

var errNotYet = errors.New("the fence is not raised yet")

// raise returns the job that has committed the fence. It waits for at most limit, and for at most maxQueued behind the single
// fences of other shards.
func (f *Fences) raise(ctx context.Context, wanted need, limit, maxQueued time.Duration) (*job, error) {
	wait, cancel := context.WithTimeoutCause(ctx, limit, errNotYet)
	defer cancel()
	id := f.shardOf(wanted.cluster, wanted.key)
	if !f.onlySingly.Load() {
		sweep := f.join(ctx, target{wanted.cluster, sweeps}, wanted, f.sweep)
		select {
		case <-sweep.done:
		case <-wait.Done():
			return nil, context.Cause(wait)
		}
		if slices.Contains(sweep.raised, id) {
			return sweep, nil
		}
	}
	single := f.join(ctx, target{wanted.cluster, id}, wanted, f.fenceSingly)
	queued := time.AfterFunc(maxQueued, func() {
		if f.isQueued(single) {
			cancel()
		}
	})
	defer queued.Stop()
	select {
	case <-single.done:
		return single, single.err
	case <-wait.Done():
		return nil, cmp.Or(ctx.Err(), errNotYet)
	}
}

func (f *Fences) shardOf(cluster conn.Cluster, key string) uint32 {
	return f.config.Namespace.Shard([]byte(key), cluster.Shards)
}

// join adds a need to the next job of a target.
func (f *Fences) join(ctx context.Context, to target, wanted need, work func(context.Context, *job)) *job {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.last[to]
	j := before
	if j == nil || j.hasBegun {
		j = &job{
			first: wanted, tokens: make(map[uint32]uint64), keys: make(map[uint32]string),
			done: make(chan struct{}), reported: make(chan struct{}),
		}
		f.last[to] = j
		go f.run(ctx, to, before, j, work)
	}
	id := f.shardOf(wanted.cluster, wanted.key)
	j.tokens[id] = max(j.tokens[id], wanted.token)
	j.keys[id] = wanted.key
	j.length = max(j.length, wanted.length)
	return j
}

// run keeps the values of the first caller's context.
func (f *Fences) run(ctx context.Context, to target, before, j *job, work func(context.Context, *job)) {
	ctx, cancel := context.WithCancel(scope.WithoutWaiting(context.WithoutCancel(ctx)))
	defer cancel()
	defer context.AfterFunc(f.config.Router.Context(), cancel)()
	defer f.finish(to, j)
	if before != nil {
		<-before.done
	}
	j.err = errors.New("the Fencer did not return")
	defer func() {
		if p := recover(); p != nil {
			j.err = fmt.Errorf("the Fencer panicked: %v", p)
		}
	}()
	work(ctx, j)
}

func (f *Fences) begin(j *job) {
	f.mu.Lock()
	defer f.mu.Unlock()
	j.hasBegun = true
}

func (f *Fences) isQueued(j *job) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !j.hasBegun
}

func (f *Fences) finish(to target, j *job) {
	f.mu.Lock()
	if f.last[to] == j {
		delete(f.last, to)
	}
	f.mu.Unlock()
	close(j.done)
	j.reportErr = f.report(j)
	close(j.reported)
}

// report repeats nothing, because a lost report costs only another fence.
func (f *Fences) report(j *job) error {
	rt := f.config.Router
	reports := make([]routing.Item, len(j.raised))
	for i, id := range j.raised {
		reports[i].Request = routing.FenceReport(j.keys[id], j.tokens[id])
	}
	rt.DoAll(rt.Context(), routing.WriteLane, reports, f.config.RequestTimeout, func(on *conn.Conn) error {
		cluster, err := rt.ClusterOf(rt.Context(), on)
		if err == nil && *cluster != j.first.cluster { // it was set up again, and has other rows
			return routing.ErrOtherCluster
		}
		return err
	})
	for i := range reports {
		switch it := &reports[i]; {
		case it.Err != nil:
			return it.Err
		case it.Reply.Code != protocol.CodeHD:
			return rt.Unexpected(it.On, &it.Reply)
		}
	}
	return nil
}
