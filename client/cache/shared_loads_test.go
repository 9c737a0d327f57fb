package cache_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// pooledContext is the context of a framework that gives it to one request after the other, as gin does.
type pooledContext struct {
	request atomic.Pointer[context.Context]
}

type requestTenant struct{}

// serve gives the context to a request of a tenant.
func (c *pooledContext) serve(t *testing.T, tenant string, limit time.Duration) *pooledContext {
	ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), requestTenant{}, tenant), limit)
	t.Cleanup(cancel)
	c.request.Store(&ctx)
	return c
}

func (c *pooledContext) Deadline() (time.Time, bool) { return (*c.request.Load()).Deadline() }
func (c *pooledContext) Done() <-chan struct{}       { return (*c.request.Load()).Done() }
func (c *pooledContext) Err() error                  { return (*c.request.Load()).Err() }
func (c *pooledContext) Value(key any) any           { return (*c.request.Load()).Value(key) }

// tenantOfRequest is a loader whose row depends on the context, as with a hook of the pool. It ignores a cancellation.
func tenantOfRequest(ctx context.Context, _ int) (string, error) {
	return ctx.Value(requestTenant{}).(string), nil
}

func afterSecond[V any](load func(context.Context, int) (V, error)) func(context.Context, int) (V, error) {
	return func(ctx context.Context, id int) (V, error) {
		time.Sleep(time.Second)
		return load(ctx, id)
	}
}

// readOne reads the id 1.
type readOne func(ctx context.Context, from *cache.Cache[int, string]) (string, error)

var readsOfOne = map[string]readOne{
	"Get": func(ctx context.Context, from *cache.Cache[int, string]) (string, error) { return from.Get(ctx, 1) },
	"GetMany": func(ctx context.Context, from *cache.Cache[int, string]) (string, error) {
		found, err := from.GetMany(ctx, []int{1})
		return found[1], err
	},
}

// shareLoad runs two reads of a key so that the first one begins a load, and the second one joins it. It returns when both have.
func shareLoad(t *testing.T, server *clienttest.Cache, key string, first, second func()) {
	holder := server.Client(client.Options{})
	held, err := holder.GetWithLease(t.Context(), key, client.LeaseOptions{})
	require.NoError(t, err)
	var readers sync.WaitGroup
	defer readers.Wait()
	readers.Go(first) // it stops waiting for the holder, and so loads, after MaxWait
	time.Sleep(time.Millisecond)
	readers.Go(second)
	time.Sleep(shortWait)
	require.NoError(t, holder.GiveBack(t.Context(), held.Lease))
}

// shortWait is the MaxWait for shareLoad.
const shortWait = 10 * time.Millisecond

// A24: 1 Ann's Get begins a load, and Bob's joins it. 2 Ann times out, and her handler returns. 3 A request of another tenant gets
// her context. 4 The loader finds that tenant there, and Bob gets its row.
func TestSchedule_A24_ALoadEndsWithItsCaller(t *testing.T) {
	for name, read := range readsOfOne {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				server := clienttest.Start(t)
				c := server.Client(client.Options{MaxWait: shortWait})
				acme := cache.New(c, "owner", afterSecond(tenantOfRequest))
				ann := func() {
					began := time.Now()
					ctx := new(pooledContext).serve(t, "acme", 100*time.Millisecond)
					_, err := read(ctx, acme)
					ctx.serve(t, "globex", time.Hour)
					assert.ErrorIs(t, err, context.DeadlineExceeded)
					assert.Equal(t, 100*time.Millisecond, time.Since(began))
				}
				bob := func() {
					owner, err := read(new(pooledContext).serve(t, "acme", time.Hour), acme)
					assert.NoError(t, err)
					assert.Equal(t, "acme", owner)
				}
				shareLoad(t, server, acme.Key(1), ann, bob)
				require.EqualValues(t, 2, c.Stats().Loads)
				bob()
			})
		})
	}
}

// The same for the low-level Get, which waits for its loader.
func TestSchedule_A24_ALowLevelLoadEndsBeforeItsCaller(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		c := server.Client(client.Options{MaxWait: shortWait})
		read := func(limit time.Duration) func() {
			return func() {
				ctx := new(pooledContext).serve(t, "acme", limit)
				owner, err := c.Get(ctx, "owner", lowLevel(afterSecond(tenantOfRequest)))
				ctx.serve(t, "globex", time.Hour)
				assert.NoError(t, err)
				assert.Equal(t, "acme", string(owner.Data))
			}
		}
		shareLoad(t, server, "owner", read(100*time.Millisecond), read(time.Hour))
		require.EqualValues(t, 1, c.Stats().Loads, "a late result counts")

		read(100 * time.Millisecond)()
		synctest.Wait()
		require.Equal(t, "acme", string(peek(t, c, "owner").Value))
	})
}

func lowLevel(load func(context.Context, int) (string, error)) client.Loader {
	return func(ctx context.Context, _ string) (client.Value, error) {
		text, err := load(ctx, 1)
		return client.Value{Data: []byte(text)}, err
	}
}

// The same for a low-level Get inside a loader, for which nobody waits.
func TestSchedule_A24_AnAbandonedLoaderFillsNoLowLevelKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clienttest.New(t)
		pages := cache.New(c, "page", func(ctx context.Context, _ int) ([]byte, error) {
			owner, err := c.Get(ctx, "owner", lowLevel(afterSecond(tenantOfRequest)))
			return owner.Data, err
		})
		ctx := new(pooledContext).serve(t, "acme", 100*time.Millisecond)
		_, err := pages.Get(ctx, 1)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		ctx.serve(t, "globex", time.Hour)
		time.Sleep(2 * time.Second)
		require.Equal(t, client.Empty, peek(t, c, "owner").Status)
	})
}

// The same, but the load has the lease, so its row would stay in the cache.
func TestSchedule_A24_AnotherTenantsRowIsNotFilled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		c := server.Client(client.Options{})
		var contexts [5]pooledContext
		owner := make(chan *pooledContext, len(contexts))
		acme := cache.New(c, "owner", func(ctx context.Context, id int) (string, error) {
			owner <- ctx.Value(requestOf{}).(*pooledContext)
			return afterSecond(tenantOfRequest)(ctx, id)
		}).Tenant("acme")

		server.SetFaults(clienttest.Faults{Delay: time.Millisecond}) // so all calls precede the load
		var readers sync.WaitGroup
		var served atomic.Int64
		cancels := make(map[*pooledContext]context.CancelFunc)
		for i := range contexts {
			request := contexts[i].serve(t, "acme", time.Hour)
			ctx, cancel := context.WithCancel(context.WithValue(request, requestOf{}, request))
			defer cancel()
			cancels[request] = cancel
			readers.Go(func() {
				got, err := acme.Get(ctx, 1)
				request.serve(t, "globex", time.Hour)
				if err == nil && assert.Equal(t, "acme", got) {
					served.Add(1)
				}
			})
		}
		first := <-owner
		time.Sleep(100 * time.Millisecond)
		cancels[first]()
		readers.Wait()
		require.EqualValues(t, len(contexts)-1, served.Load())
		require.Equal(t, `"acme"`, string(peek(t, c, acme.Key(1)).Value))
		stats := c.Stats()
		require.Equal(t, []uint64{2, 1}, []uint64{stats.Loads, stats.Fills}, "the others share their second load, and fill it")
	})
}

type requestOf struct{}

// An abandoned loader reads a part, while its context serves another tenant.
func TestSchedule_A24_AnAbandonedLoaderFillsNoPart(t *testing.T) {
	for outerName, readOuter := range readsOfOne {
		for innerName, readInner := range readsOfOne {
			t.Run(outerName+"/"+innerName, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := clienttest.New(t)
					parts := cache.New(c, "part", tenantOfRequest).Tenant("acme")
					pages := cache.New(c, "page", afterSecond(func(ctx context.Context, _ int) (string, error) {
						return readInner(ctx, parts)
					})).Tenant("acme")
					for range 20 { // a select chooses at random between a reply and the end of a context
						ctx := new(pooledContext).serve(t, "acme", 100*time.Millisecond)
						_, err := readOuter(ctx, pages)
						require.ErrorIs(t, err, context.DeadlineExceeded)
						ctx.serve(t, "globex", time.Hour)
						time.Sleep(2 * time.Second)
						require.Zero(t, c.Stats().Fills)
						require.Equal(t, client.Empty, peek(t, c, parts.Key(1)).Status)
					}
				})
			})
		}
	}
}

func TestALoadOutlivesOtherCallers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		c := server.Client(client.Options{MaxWait: shortWait})
		acme := cache.New(c, "value", afterSecond(constant("v"))).Tenant("acme")
		shareLoad(t, server, acme.Key(1), func() {
			_, err := acme.Get(t.Context(), 1)
			assert.NoError(t, err)
		}, func() {
			_, err := acme.Get(new(pooledContext).serve(t, "", 100*time.Millisecond), 1)
			assert.ErrorIs(t, err, context.DeadlineExceeded)
		})
		require.EqualValues(t, 1, c.Stats().Loads)
	})
}

func TestTenantsHaveRefreshesCopiesAndFreshnessChecks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clienttest.New(t)
		var version, old atomic.Int64
		load := func(ctx context.Context, _ int) (int64, error) {
			assert.Equal(t, "acme", cache.TenantOf(ctx))
			return version.Load(), ctx.Err()
		}
		read := func(from *cache.Cache[int, int64]) int64 {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			got, err := from.Tenant("acme").Get(ctx, 1)
			require.NoError(t, err)
			return got
		}

		expiring := cache.New(c, "expiring", load, cache.TTL(time.Minute))
		for range 70 {
			read(expiring)
			time.Sleep(time.Second)
		}
		stats := c.Stats()
		require.Equal(t, []uint64{1, 1}, []uint64{stats.Misses, stats.Refreshes})

		copied := cache.New(c, "copied", load, cache.Near())
		for range 10 {
			read(copied)
			synctest.Wait()
		}
		require.NotZero(t, c.Stats().CopyHits)

		c.Observe(client.Observer{Freshness: func(_ context.Context, _ string, staleFor time.Duration) {
			if staleFor > 0 {
				old.Add(1)
			}
		}})
		c.CheckFreshness(client.FreshnessOptions{Share: 1, Pause: time.Millisecond, Grace: -1})
		version.Add(1)
		for _, from := range []*cache.Cache[int, int64]{expiring, copied} {
			time.Sleep(5 * time.Millisecond)
			require.Zero(t, read(from))
			synctest.Wait()
			require.EqualValues(t, 1, old.Swap(0))
		}
	})
}
