// Package fencing raises the fences for a client's leases in doubt, and reports them to the nodes.
//
// A fence outlives the reader that needs it, and is reported at once. Otherwise fences feed themselves:
//
//	1: a takeover leaves hundreds of shards in doubt. 2: their fences take all connections. 3: the loads time out, so no fill
//	reports a fence. 4: the next miss fences the same shard again.
//
// If the database can, one sweep raises all fences that readers wait for, and those of their owner's other shards in doubt.
// It skips a shard with a writer. Such a shard gets a single fence, which waits for that writer.
package fencing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/protocol"
)

// Config is what a Raiser needs of its client.
type Config struct {
	Router         *routing.Router
	Namespace      conn.Namespace
	RequestTimeout time.Duration
	// One is client.Fencer.Fence.
	One func(ctx context.Context, cluster string, shard uint32, token uint64) error
	// Many returns the shards that it has fenced, or errors.ErrUnsupported. Without tokens, it asks no database.
	Many func(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error)
}

// Need is the fence for one lease.
type Need struct {
	Cluster conn.Cluster
	On      *conn.Conn // has granted the lease
	Key     string
	Token   uint64
	Length  time.Duration // how long a fence may take
}

// Raiser is safe for concurrent use.
type Raiser struct {
	config     Config
	onlySingly atomic.Bool
	places     chan struct{} // has a token for each single fence that has just begun

	mu   sync.Mutex
	last map[target]*job

	swept sync.Map // has the shard.Epoch in which a target was last looked at
}

// target is a shard of a cluster, or allShards.
type target struct {
	cluster conn.Cluster
	shard   uint32
}

const allShards = math.MaxUint32

// job is one sweep or single fence. The jobs of a target run in turn.
//
// INVARIANT: a need joins only a job that has not begun, so the fence is at least as high as its token.
type job struct {
	first    Need
	tokens   map[uint32]uint64
	keys     map[uint32]string // for the reports
	length   time.Duration     // the longest of its needs
	hasBegun bool

	done   chan struct{}
	raised []uint32
	err    error
}

// New returns a Raiser.
func New(config Config) *Raiser {
	return &Raiser{config: config, places: make(chan struct{}, singlesAtOnce), last: make(map[target]*job)}
}

// ErrNotYet means that a fence is still under way.
var ErrNotYet = errors.New("the fence is not raised yet")

// Raise returns nil when the fence is committed. It waits for at most limit, and for at most maxQueued behind the single fences of
// other shards.
func (r *Raiser) Raise(ctx context.Context, need Need, limit, maxQueued time.Duration) error {
	wait, cancel := context.WithTimeoutCause(ctx, limit, ErrNotYet)
	defer cancel()
	id := r.shardOf(need.Cluster, need.Key)
	if !r.onlySingly.Load() {
		sweep := r.join(ctx, target{need.Cluster, allShards}, need, r.sweep)
		select {
		case <-sweep.done:
		case <-wait.Done():
			return context.Cause(wait)
		}
		if slices.Contains(sweep.raised, id) {
			return nil
		}
	}
	single := r.join(ctx, target{need.Cluster, id}, need, r.fenceSingly)
	queued := time.AfterFunc(maxQueued, func() {
		if r.isQueued(single) {
			cancel()
		}
	})
	defer queued.Stop()
	select {
	case <-single.done:
		return single.err
	case <-wait.Done():
		return cmp.Or(ctx.Err(), ErrNotYet)
	}
}

func (r *Raiser) shardOf(cluster conn.Cluster, key string) uint32 {
	return r.config.Namespace.Shard([]byte(key), cluster.Shards)
}

// join adds a need to the next job of a target.
func (r *Raiser) join(ctx context.Context, to target, need Need, work func(context.Context, *job)) *job {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.last[to]
	j := before
	if j == nil || j.hasBegun {
		j = &job{first: need, tokens: make(map[uint32]uint64), keys: make(map[uint32]string), done: make(chan struct{})}
		r.last[to] = j
		go r.run(ctx, to, before, j, work)
	}
	id := r.shardOf(need.Cluster, need.Key)
	j.tokens[id] = max(j.tokens[id], need.Token)
	j.keys[id] = need.Key
	j.length = max(j.length, need.Length)
	return j
}

// run keeps the values of the first caller's context.
func (r *Raiser) run(ctx context.Context, to target, before, j *job, work func(context.Context, *job)) {
	ctx, cancel := context.WithCancel(scope.WithoutWaiting(context.WithoutCancel(ctx)))
	defer cancel()
	defer context.AfterFunc(r.config.Router.Context(), cancel)()
	defer r.finish(to, j)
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

func (r *Raiser) begin(j *job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	j.hasBegun = true
}

func (r *Raiser) isQueued(j *job) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !j.hasBegun
}

func (r *Raiser) finish(to target, j *job) {
	r.mu.Lock()
	if r.last[to] == j {
		delete(r.last, to)
	}
	r.mu.Unlock()
	close(j.done)
	r.report(j)
}

// report repeats nothing, because a lost report costs only another fence.
func (r *Raiser) report(j *job) {
	rt := r.config.Router
	reports := make([]routing.Item, len(j.raised))
	for i, id := range j.raised {
		reports[i].Request = &protocol.Request{Verb: protocol.VerbLF, Key: []byte(j.keys[id]), Token: j.tokens[id], HasToken: true}
	}
	rt.DoAll(rt.Context(), routing.WriteLane, reports, r.config.RequestTimeout, func(on *conn.Conn) error {
		cluster, err := rt.ClusterOf(rt.Context(), on)
		if err == nil && *cluster != j.first.Cluster { // it was set up again, and has other rows
			return routing.ErrOtherCluster
		}
		return err
	})
}

// Unanswered marks an error of a fence's Installed that says nothing about the fence, such as a failed login.
type Unanswered struct{ Err error }

func (e Unanswered) Error() string { return e.Err.Error() }
func (e Unanswered) Unwrap() error { return e.Err }
