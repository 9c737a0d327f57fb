package system

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
)

// TestClientInCluster uses the Go client while real nodes join, have their shards moved, stop and
// return at other addresses. Planned changes must not fail any request.
func TestClientInCluster(t *testing.T) {
	process.NeedsQuiet(t)
	process.NeedsCluster(t)
	t.Parallel()
	with := process.Options{Flags: faultFlags("--session-ttl", longSession.String())}
	c := process.StartCluster(t, with, with)
	c.AwaitEven()
	db := newSource(faultShards)
	shards := all(faultShards)
	a := newApp(t, db, nil, c.Listen(1))
	step := func(name string, f func(t *testing.T)) {
		if !t.Run(name, f) {
			t.FailNow()
		}
	}

	step("it gets the map from one address", func(t *testing.T) {
		a.awaitMap(t, c, keysOf("f", 1, shards...))
		before := forwards(t, c)
		testAllCommands(t, a, keysOf("f", 2, shards...))
		require.Equal(t, before, forwards(t, c), "the client sent each request to the owner")
		require.Zero(t, a.Stats().Moved)
		require.Zero(t, a.Stats().Errors)
		testTags(t, a, keysOf("f", 2, shards...))
	})

	// It sends no request for a key meanwhile, so no reply tells it about a new map.
	mapRequests := new(connBreaker) // only counts them
	idler := newApp(t, db, func(o *client.Options) {
		o.MapEvery, o.Dial = 200*time.Millisecond, mapRequests.dial
	}, c.Listen(0))
	idler.awaitMap(t, c, keysOf("f", 1, shards...))
	busy := newApp(t, db, nil, c.Listen(0))
	busy.awaitMap(t, c, keysOf("f", 1, shards...))

	step("a node joins", func(t *testing.T) {
		w := startTraffic(busy)
		quiet := make(chan struct{})
		var ticking sync.WaitGroup
		ticking.Go(func() {
			for {
				select {
				case <-quiet:
					return
				case <-time.After(20 * time.Millisecond):
					if err := idler.InvalidateTag(t.Context(), "nothing"); err != nil {
						t.Errorf("a tag: %v", err)
					}
				}
			}
		})
		c.Add(with)
		c.AwaitEven()
		// The client sends the second request only after the reply to the first.
		mapRequests.arm("lm", 0)
		require.Eventually(t, func() bool { return mapRequests.count() >= 2 }, patience, 5*time.Millisecond)
		close(quiet)
		ticking.Wait()
		w.stop(t)
		before := forwards(t, c)
		for _, key := range keysOf("f", 2, shards...) {
			_, err := idler.read(t.Context(), key)
			require.NoError(t, err)
		}
		require.Equal(t, before, forwards(t, c))
		require.Zero(t, idler.Stats().Moved, "it had the new map before its first read")
		require.Zero(t, idler.Stats().Errors)
		require.Zero(t, busy.Stats().Errors)
	})

	step("shards are moved", func(t *testing.T) {
		w := startTraffic(busy)
		for i := range c.Nodes {
			owned, err := c.Owned(i, i)
			require.NoError(t, err)
			adminCommand(t, c, 0, "move", fmt.Sprintf(`{"shard":%d,"node":"n%d"}`, owned[0], (i+1)%len(c.Nodes)+1))
		}
		drain(t, c, 1, 0)
		adminCommand(t, c, 0, "drain", `{"node":"n2","undo":true}`)
		c.AwaitEven()
		w.stop(t)
		busy.awaitMap(t, c, keysOf("f", 1, shards...))
	})

	step("an owner is paused", func(t *testing.T) { testPausedOwner(t, c, db) })
	step("a connection breaks", func(t *testing.T) { testBrokenConnection(t, c, db) })

	c.AwaitVoters()
	step("all addresses change", func(t *testing.T) {
		a := newApp(t, db, func(o *client.Options) {
			o.MaxWait = patience // a node that stops may lose a lease or a fill that it forwards, and that lease has to expire
		}, c.Listen(1))
		w := startTraffic(a)
		for i := range c.Nodes {
			require.NoError(t, c.Nodes[i].Stop())
			c.Readdress(i)
			c.Start(i)
			c.AwaitEven()
		}
		w.stop(t)
		a.awaitMap(t, c, keysOf("f", 1, shards...))
		testAllCommands(t, a, keysOf("f", 2, shards...))
	})

	step("bad addresses", func(t *testing.T) { testBadAddresses(t, c, db) })
	step("the node at its only address dies", func(t *testing.T) {
		c.SetSessionTTL(sessionTTL)
		a := newApp(t, db, nil, c.Listen(1))
		a.awaitMap(t, c, keysOf("f", 1, shards...))
		require.NoError(t, c.Nodes[1].Kill())
		dead := time.Now()
		require.Eventually(t, func() bool {
			for _, key := range keysOf("f", 1, shards...) {
				if v, err := a.read(t.Context(), key); err != nil || !v.Cached {
					require.NotErrorIs(t, err, errStale)
					return false
				}
			}
			return true
		}, patience, 10*time.Millisecond)
		t.Logf("all keys were cached again %v after the death", time.Since(dead).Round(time.Millisecond))
		testAllCommands(t, a, keysOf("f", 2, shards...))
	})
}

// testAllCommands calls every method of a client with keys of all shards.
func testAllCommands(t *testing.T, a *app, keys []string) {
	t.Helper()
	ctx := t.Context()
	for _, key := range keys {
		began := time.Now()
		v, err := a.read(ctx, key)
		require.NoError(t, err)
		if !v.Cached {
			state, err := a.Peek(ctx, key)
			t.Fatalf("%s was neither cached nor filled, after %v\nkey: %+v, %v\nclient: %+v", key, time.Since(began), state, err, a.Stats())
		}
		require.NoError(t, a.update(ctx, key))
		v, err = a.read(ctx, key)
		require.NoError(t, err)
		require.True(t, v.Cached)
		require.NoError(t, a.writeAndInvalidate(ctx, key))
		require.NoError(t, a.Invalidate(ctx, key))
	}
	loads := a.loads.Load()
	out, err := a.GetMulti(ctx, keys, a.loadMany)
	require.NoError(t, err)
	for _, key := range keys {
		require.NoError(t, a.check(key, out[key].Value, a.source.floor(key)))
	}
	require.Equal(t, loads+int64(len(keys)), a.loads.Load(), "no key was cached")
	out, err = a.GetMulti(ctx, keys, a.loadMany)
	require.NoError(t, err)
	for _, key := range keys {
		require.True(t, out[key].Value.Cached)
	}
	require.Equal(t, loads+int64(len(keys)), a.loads.Load(), "all keys are cached")
	require.NoError(t, a.Invalidate(ctx, keys...))
	err = a.Update(ctx, keys, func(_ context.Context, in client.Intents) error {
		require.Len(t, in.All(), len(keys))
		return client.RolledBack(errors.New("no"))
	})
	require.True(t, client.IsRolledBack(err), err)
	for _, key := range keys {
		res, err := a.Peek(ctx, key)
		require.NoError(t, err)
		require.Equal(t, client.Empty, res.Status, "%s has no value and no intent", key)
	}
}

// testTags: the node that gets a tag invalidation forwards it to all owners.
func testTags(t *testing.T, a *app, keys []string) {
	t.Helper()
	for _, key := range keys {
		_, err := a.read(t.Context(), key)
		require.NoError(t, err)
	}
	require.NoError(t, a.InvalidateTag(t.Context(), "all"))
	for _, key := range keys {
		res, err := a.Peek(t.Context(), key)
		require.NoError(t, err)
		require.Equal(t, client.Empty, res.Status, key)
	}
}

// traffic is the load on a cluster during planned changes.
type traffic struct {
	cancel context.CancelFunc
	all    sync.WaitGroup
	mu     sync.Mutex
	failed map[string]int
	done   int
}

func startTraffic(a *app) *traffic {
	ctx, cancel := context.WithCancel(context.Background())
	w := &traffic{cancel: cancel, failed: make(map[string]int)}
	keys := keysOf("f", 2, all(faultShards)...)
	for i := range 8 {
		rng := rand.New(rand.NewPCG(uint64(i), 7))
		w.all.Go(func() {
			for ctx.Err() == nil {
				w.one(a, i, keys[rng.IntN(len(keys))])
				time.Sleep(time.Millisecond)
			}
		})
	}
	return w
}

// one runs one operation. It has its own context, because an operation that began must succeed even
// when the traffic stops.
func (w *traffic) one(a *app, i int, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var err error
	what := "read"
	switch i {
	case 0, 1:
		what, err = "update", a.update(ctx, key)
	case 2:
		what, err = "invalidate", a.Invalidate(ctx, key)
	case 3:
		what = "read many"
		_, err = a.GetMulti(ctx, []string{key, "f0", "f1", "f2"}, a.loadMany)
	default:
		_, err = a.read(ctx, key)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.done++; err != nil {
		w.failed[what+": "+numbers.ReplaceAllString(err.Error(), "#")]++
	}
}

// stop ends the traffic and requires that no operation failed.
func (w *traffic) stop(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.done > 100
	}, patience, time.Millisecond)
	w.cancel()
	w.all.Wait()
	require.Empty(t, w.failed)
}

// numbers are replaced in errors to count equal ones together.
var numbers = regexp.MustCompile(`[0-9]+`)
