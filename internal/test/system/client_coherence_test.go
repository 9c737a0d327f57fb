package system

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
)

// TestClientCoherence has readers and writers use the Go client while nodes are drained, killed,
// stopped and paused. A read must not return an older version than the source had when the read
// began, and the keys of a lost node must be cached again within the promised time.
//
// LEASECACHE_COHERENCE=30s makes it last longer.
func TestClientCoherence(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	seed, length := randomRun(t, 0, 20*time.Second) // after one fault of each kind
	with := process.Options{Flags: faultFlags("--session-ttl", longSession.String())}
	c := process.StartCluster(t, with, with, with)
	c.AwaitVoters()
	c.AwaitEven()
	r := newCoherenceRun(t, c)
	r.drainNode()
	r.stopNode()
	c.SetSessionTTL(sessionTTL)
	r.killOwner()
	r.killLeader()
	r.pauseOwner()
	faults := []func(){r.drainNode, r.killOwner, r.stopNode, r.killLeader, r.pauseOwner}
	rng := rand.New(rand.NewPCG(seed, 5))
	// A busy machine needs more faults for the same number of requests.
	for begun := time.Now(); (time.Since(begun) < length || !r.enough()) && !t.Failed(); {
		if time.Since(begun) > length+5*patience {
			t.Error("too few requests succeed")
			break
		}
		faults[rng.IntN(len(faults))]()
	}
	r.end()
}

// coherenceRun is a cluster with readers and writers. Each half of them shares a client.
type coherenceRun struct {
	*scenario
	db     *source
	users  [2]*app
	cancel context.CancelFunc
	all    sync.WaitGroup

	reads, cached, updates, tagUpdates, drops atomic.Int64
}

func newCoherenceRun(t *testing.T, c *process.Cluster) *coherenceRun {
	r := &coherenceRun{scenario: &scenario{Cluster: c, t: t}, db: newSource(faultShards)}
	for i := range r.users {
		r.users[i] = newApp(t, r.db, func(o *client.Options) { defaultTimeouts(o); o.RequireCache = false }, c.Listen(i), c.Listen(i+1))
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	fenced, dropped := keysOf("f", 1, all(faultShards)...), keysOf("l", 1, all(faultShards)...)
	tagged := keysOf("g", 1, all(faultShards)...) // written all at once, by their tag
	keys := slices.Concat(fenced, dropped, tagged)
	for i := range 8 + 4 {
		rng := rand.New(rand.NewPCG(uint64(i), 11))
		a := r.users[i%len(r.users)]
		r.all.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				if i < 8 {
					r.reader(a, keys[rng.IntN(len(keys))])
				} else if key := keys[rng.IntN(len(keys))]; key[0] == 'f' {
					r.writer(a, key)
				} else if key[0] == 'l' {
					r.dropper(a, key)
				} else if i == 8 {
					r.tagWriter(a, tagged, rng.IntN(4) == 0)
				}
				time.Sleep(time.Duration(rng.IntN(4)) * time.Millisecond)
			}
		})
	}
	go r.watchStalls(ctx)
	return r
}

func (r *coherenceRun) reader(a *app, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	v, err := a.read(ctx, key)
	if err != nil {
		r.t.Errorf("read %s: %v", key, err)
	}
	r.reads.Add(1)
	if v.Cached {
		r.cached.Add(1)
	}
}

func (r *coherenceRun) writer(a *app, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := a.update(ctx, key)
	if err == nil {
		r.updates.Add(1)
	} else if !errors.Is(err, client.ErrIntentUnavailable) && !errors.Is(err, client.ErrFenced) {
		r.t.Errorf("update %s: %v", key, err)
	}
}

func (r *coherenceRun) tagWriter(a *app, keys []string, lose bool) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := a.updateTag(ctx, "g", keys, lose)
	if err == nil || errors.Is(err, errLostReply) {
		r.tagUpdates.Add(1)
	} else if !errors.Is(err, client.ErrIntentUnavailable) && !errors.Is(err, client.ErrFenced) {
		r.t.Errorf("update by tag: %v", err)
	}
}

func (r *coherenceRun) dropper(a *app, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := a.writeAndInvalidate(ctx, key); err != nil {
		r.t.Errorf("invalidate %s: %v", key, err)
	}
	r.drops.Add(1)
}

// fault causes a fault and waits until keys of all shards are cached again. That must take less than a
// long session.
func (r *coherenceRun) fault(what string, limit time.Duration, do func()) {
	r.resetStep()
	begun := time.Now()
	do()
	// One key of each shard that no writer changes.
	for _, key := range keysOf("q", 1, all(faultShards)...) {
		for {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			v, err := r.users[0].read(ctx, key)
			cancel()
			require.NoError(r.t, err)
			if v.Cached {
				break
			}
			require.Less(r.t, time.Since(begun), longSession, "%s: %s is not cached", what, key)
			time.Sleep(5 * time.Millisecond)
		}
	}
	r.inTime(r.t, what+": all shards were cached again after", time.Since(begun), limit)
}

func (r *coherenceRun) drainNode() {
	victim := r.others(r.Leader())[0]
	r.fault("drained", time.Second+slack, func() { drain(r.t, r.Cluster, victim, victim) })
	adminCommand(r.t, r.Cluster, victim, "drain", fmt.Sprintf(`{"node":"n%d","undo":true}`, victim+1))
	r.AwaitEven()
}

func (r *coherenceRun) killOwner()  { r.kill("owner killed", r.others(r.Leader())[0], ownerLost) }
func (r *coherenceRun) killLeader() { r.kill("leader killed", r.Leader(), leaderLost) }

func (r *coherenceRun) kill(what string, victim int, limit time.Duration) {
	r.fault(what, limit, func() { require.NoError(r.t, r.Nodes[victim].Kill()) })
	r.Start(victim)
	r.RestartResting()
	r.AwaitEven()
}

// pauseOwner pauses a node for longer than its session. The kernel still accepts connections to it, so
// a request without a deadline ends after the client's RequestTimeout.
func (r *coherenceRun) pauseOwner() {
	victim := r.others(r.Leader())[0]
	r.fault("owner paused", ownerLost+time.Second, func() { process.Pause(r.t, r.Nodes[victim].PID()) })
	require.NoError(r.t, r.Nodes[victim].Signal(syscall.SIGCONT))
	r.AwaitEven()
}

func (r *coherenceRun) stopNode() {
	victim := r.others(r.Leader())[0]
	r.fault("stopped", time.Second+slack, func() { require.NoError(r.t, r.Nodes[victim].Stop()) })
	r.Start(victim)
	r.AwaitEven()
}

// enough reports whether requests of each kind have succeeded often enough for a verdict.
func (r *coherenceRun) enough() bool {
	return r.cached.Load() > 1000 && r.updates.Load() > 100 && r.tagUpdates.Load() > 20 && r.drops.Load() > 100
}

func (r *coherenceRun) end() {
	r.cancel()
	r.all.Wait()
	r.t.Logf("%d reads, %d of them cached, %d updates, %d by tag, %d invalidations", r.reads.Load(), r.cached.Load(), r.updates.Load(),
		r.tagUpdates.Load(), r.drops.Load())
	for _, a := range r.users {
		r.t.Logf("%+v", a.Stats())
	}
	for i, n := range r.Nodes {
		require.NotContains(r.t, n.Log(), "panic", "n%d", i+1)
	}
}
