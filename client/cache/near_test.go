package cache_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
)

// nearShop has a cache with copies, in simulated time.
type nearShop struct {
	node     *clienttest.Cache
	c        *client.Client
	db       *table
	products *cache.Cache[int64, product]
}

func inNearShop(t *testing.T, test func(t *testing.T, s *nearShop)) {
	bubble.Test(t, func(t *testing.T) {
		s := &nearShop{node: clienttest.Start(t), db: newTable(sql.ErrNoRows, product{ID: 1, Cents: 100})}
		s.c = s.node.Client(client.Options{PoolSize: 1, NearBytes: 100_000})
		s.products = cache.New(s.c, "product", s.db.one, cache.Near())
		test(t, s)
	})
}

// getsCopy reads an id until it has a copy, and reports whether it does.
func getsCopy[K comparable, V any](s *nearShop, from *cache.Cache[K, V], id K) bool {
	var before uint64
	for _, pause := range []time.Duration{100 * time.Millisecond, 0, 0} {
		before = s.c.Stats().CopyHits
		_, _ = from.Get(context.Background(), id) // a missing row counts too
		time.Sleep(pause)
	}
	return s.c.Stats().CopyHits > before
}

func TestCopyIsNeverOld(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		writer := s.node.Client(client.Options{})
		for id := range int64(2) { // a missing row, and one that exists
			require.True(t, getsCopy(s, s.products, id))
			began, want := time.Now(), product{ID: id, Cents: 200}
			require.NoError(t, writer.Update(t.Context(), []string{s.products.Key(id)}, func(context.Context, client.Intents) error {
				s.db.set(want)
				require.Equal(t, want, get(t, s.products, id))
				return nil
			}))
			require.Equal(t, shard.NearWait, time.Since(began))
		}
		for i, bypass := range []func(){
			s.node.Flush,
			func() { s.node.Advance(time.Hour) },
			func() {
				s.node.SetFaults(clienttest.Faults{Away: true})
				require.NoError(t, s.products.Update(t.Context(), 1, noWrite, client.AllowWithoutCache(new(client.WithoutCache)), client.WithRetryFor(0)))
			},
		} {
			require.True(t, getsCopy(s, s.products, 1))
			s.db.set(product{ID: 1, Cents: int64(i)})
			bypass()
			require.EqualValues(t, i, get(t, s.products, 1).Cents)
		}
	})
}

func TestCopiesAreApart(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		type id struct{ N *int }
		texts := cache.New(s.c, "text", func(ctx context.Context, id id) ([]byte, error) {
			return fmt.Append(nil, cache.TenantOf(ctx), *id.N), nil
		}, cache.Near())
		acme, one := texts.Tenant("acme"), id{new(1)}
		get(t, acme, one)
		time.Sleep(time.Second)
		for range 3 {
			text := get(t, acme, one)
			require.Equal(t, "acme1", string(text))
			clear(text)
		}
		require.EqualValues(t, 2, s.c.Stats().CopyHits)
		*one.N = 2
		require.Equal(t, "acme2", string(get(t, acme, one)))

		names := cache.New(s.c, "name", func(ctx context.Context, _ int) (string, error) { return cache.TenantOf(ctx), nil }, cache.Near())
		require.True(t, getsCopy(s, names.Tenant("acme"), 1))
		require.Equal(t, "other", get(t, names.Tenant("other"), 1))
		require.Empty(t, get(t, names, 1))
		require.NoError(t, s.c.Close())
		_, err := names.Tenant("acme").Get(t.Context(), 1)
		require.ErrorIs(t, err, client.ErrClosed)
	})
}

func TestHitOfACopyAllocatesNothing(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		type row struct {
			product
			At time.Time
		}
		rows := cache.New(s.c, "row", func(context.Context, [16]byte) (row, error) { return row{At: time.Now()}, nil }, cache.Near()).Tenant("acme")
		require.True(t, getsCopy(s, rows, [16]byte{1}))
		var last client.ReadEvent
		s.c.Observe(client.Observer{Read: func(_ context.Context, e client.ReadEvent) { last = e }})
		require.Zero(t, testing.AllocsPerRun(100, func() { _, _ = rows.Get(t.Context(), [16]byte{1}) }))
		require.Equal(t, client.ReadEvent{Result: client.ReadCopy, Kind: "row", Keys: 1}, last)
	})
}

func TestReadersShareTheRenewalOfACopy(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		require.True(t, getsCopy(s, s.products, 1))
		s.node.SetFaults(clienttest.Faults{Delay: 3 * time.Millisecond})
		before, end := s.c.Stats(), time.Now().Add(time.Second)
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for ; time.Now().Before(end); time.Sleep(time.Millisecond) {
					_, err := s.products.Get(t.Context(), 1)
					assert.NoError(t, err)
				}
			})
		}
		all.Wait()
		after := s.c.Stats()
		require.InDelta(t, 20, after.Hits-after.CopyHits-(before.Hits-before.CopyHits), 1)
	})
}

func TestCopiesKeepToTheirBudget(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		texts := cache.New(s.c, "text", constant(strings.Repeat("x", 30_000)), cache.Near(), cache.Compress(1))
		for _, want := range []uint64{0, 3, 6} {
			for id := range 20 {
				get(t, texts, id/2)
			}
			require.Equal(t, want, s.c.Stats().CopyHits)
			time.Sleep(time.Second)
		}
		require.EqualValues(t, 100_000, hook.Of(s.c).Near().Free.Load())
	})
}

// K9: 1 The reply with the grant is slow. 2 W is answered. 3 C counts from the reply.
func TestSchedule_K9_GrantCountsFromItsRequest(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		s.node.SetFaults(clienttest.Faults{Delay: shard.NearLength})
		require.False(t, getsCopy(s, s.products, 1))
	})
}

// K10: 1 W's ld waits. 2 The replies to W's reads of other keys wait behind it.
func TestSchedule_K10_ReadsPassAWaitingWrite(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		require.True(t, getsCopy(s, s.products, 1))
		done := make(chan error)
		go func() { done <- s.products.Invalidate(t.Context(), 1) }()
		time.Sleep(time.Millisecond)
		began := time.Now()
		get(t, cache.New(s.c, "other", constant(1)), 1)
		require.Zero(t, time.Since(began))
		require.NoError(t, <-done)
	})
}

// K11: 1 C holds a page that was made from k. 2 W's `lw k` waits only for copies of k. 3 C reads the old page.
func TestSchedule_K11_ValueWithPartsGetsNoCopy(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		require.False(t, getsCopy(s, cache.New(s.c, "page", s.products.Get, cache.Near()), 1))
	})
}

// K12: 1 A page's loader gets k from a copy, and records no part. 2 W updates k. 3 The page stays old.
func TestSchedule_K12_LoaderIgnoresCopies(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		pages := cache.New(s.c, "page", s.products.Get)
		require.True(t, getsCopy(s, s.products, 1))
		get(t, pages, 1)
		require.NoError(t, s.products.Update(t.Context(), 1, s.db.put(product{ID: 1, Cents: 200})))
		require.EqualValues(t, 200, get(t, pages, 1).Cents)
	})
}

func TestWaitForCopyIsNoOutage(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		hasty := s.node.Client(client.Options{PoolSize: 1, RequestTimeout: 10 * time.Millisecond})
		require.True(t, getsCopy(s, s.products, 1))
		var without client.WithoutCache
		err := hasty.Update(t.Context(), []string{s.products.Key(1)}, func(context.Context, client.Intents) error {
			s.db.set(product{ID: 1, Cents: 200})
			assert.EqualValues(t, 200, get(t, s.products, 1).Cents)
			return nil
		}, client.AllowWithoutCache(&without))
		require.NoError(t, err)
		assert.Empty(t, without.Keys)
	})
}

// K15: 1 C has a copy. 2 lw is answered early. 3 W commits. 4 C reads the old copy.
func TestSchedule_K15_WriterWaitsItself(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		writer, keys := s.node.Client(client.Options{}), []string{s.products.Key(1)}
		for name, write := range map[string]func(ctx context.Context, change func()) error{
			"Update": func(ctx context.Context, change func()) error {
				return writer.Update(ctx, keys, func(context.Context, client.Intents) error { change(); return nil })
			},
			"BeginIntent": func(ctx context.Context, change func()) error {
				in, err := writer.BeginIntent(ctx, keys[0], client.IntentOptions{})
				if err != nil {
					return err
				}
				change()
				return writer.CommitIntent(ctx, in)
			},
			"Invalidate":  func(ctx context.Context, _ func()) error { return writer.Invalidate(ctx, keys...) },
			"FlushPrefix": func(ctx context.Context, _ func()) error { return writer.FlushPrefix(ctx, "product:") },
		} {
			require.True(t, getsCopy(s, s.products, 1))
			began := time.Now()
			waited := func() { require.GreaterOrEqual(t, time.Since(began), shard.NearWait, name) }
			require.NoError(t, write(t.Context(), waited), name)
			waited()

			require.True(t, getsCopy(s, s.products, 1))
			short, cancel := context.WithTimeout(t.Context(), shard.NearLength/2)
			require.ErrorContains(t, write(short, func() { t.Error(name, "has begun to write") }), context.DeadlineExceeded.Error(), name)
			cancel()
			time.Sleep(shard.NearWait)
		}
	})
}

// K16: 1 The reply to a writer of k is held. 2 The writers of other keys wait behind it.
func TestSchedule_K16_WritesPassAWaitingWrite(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		require.NoError(t, s.products.Update(t.Context(), 2, noWrite))
		require.True(t, getsCopy(s, s.products, 1))
		done := make(chan error)
		go func() { done <- s.products.Update(t.Context(), 1, noWrite) }()
		time.Sleep(time.Millisecond)
		began := time.Now()
		assert.NoError(t, s.products.Update(t.Context(), 2, noWrite))
		assert.Zero(t, time.Since(began))
		require.NoError(t, <-done)
	})
}

func TestSchedule_K16_ReadsPassTheReleaseOfAVoidLease(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		void, err := s.c.GetWithLease(t.Context(), s.products.Key(1), client.LeaseOptions{})
		require.NoError(t, err)
		require.NoError(t, s.products.Invalidate(t.Context(), 1))
		require.True(t, getsCopy(s, s.products, 1))
		began := time.Now()
		require.NoError(t, s.c.GiveBack(t.Context(), void.Lease))
		get(t, cache.New(s.c, "other", constant(1)), 1)
		require.Zero(t, time.Since(began))
	})
}
