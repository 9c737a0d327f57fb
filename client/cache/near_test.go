package cache_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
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

// cutHolder lets the client take a copy and breaks its connections, so that it hears of no change for 20 ms.
func (s *nearShop) cutHolder(t *testing.T) {
	time.Sleep(10 * time.Second) // it repays its debt
	require.True(t, getsCopy(s, s.products, 1))
	s.node.SetFaults(clienttest.Faults{Away: true})
	synctest.Wait()
	s.node.SetFaults(clienttest.Faults{})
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
			require.Zero(t, time.Since(began), "the holder has replied at once")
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

func TestHitsAskNobody(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		require.True(t, getsCopy(s, s.products, 1))
		s.node.SetFaults(clienttest.Faults{Delay: 10 * time.Millisecond})
		time.Sleep(time.Second)
		before, end := s.c.Stats(), time.Now().Add(time.Second)
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for ; time.Now().Before(end); time.Sleep(time.Millisecond) {
					began := time.Now()
					_, err := s.products.Get(t.Context(), 1)
					assert.NoError(t, err)
					assert.Zero(t, time.Since(began))
				}
			})
		}
		all.Wait()
		after := s.c.Stats()
		require.Equal(t, after.Hits-before.Hits, after.CopyHits-before.CopyHits)
	})
}

func TestCopiesKeepToTheirBudget(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		texts := cache.New(s.c, "text", constant(strings.Repeat("x", 30_000)), cache.Near(), cache.Compress(1))
		for id := range 10 {
			require.True(t, getsCopy(s, texts, id))
		}
		before := s.c.Stats().CopyHits
		_, err := texts.GetMany(t.Context(), []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9})
		require.NoError(t, err)
		require.EqualValues(t, 3, s.c.Stats().CopyHits-before)
	})
}

func TestGetManyUsesCopies(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		for i, copies := range []uint64{0, 0, 5, 4, 4, 5} {
			want := product{ID: 1, Cents: 100 + int64(i/3)}
			if i == 3 {
				require.NoError(t, s.products.Update(t.Context(), 1, s.db.put(want)))
			}
			before := s.c.Stats().CopyHits
			found, err := s.products.GetMany(t.Context(), []int64{1, 2, 3, 4, 5})
			require.NoError(t, err)
			require.Equal(t, map[int64]product{1: want}, found)
			require.Equal(t, copies, s.c.Stats().CopyHits-before, i)
			time.Sleep(time.Second)
		}
	})
}

func TestWarmMakesCopies(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		ids := []int64{1, 2, 3, 4, 5}
		require.NoError(t, s.products.Warm(t.Context(), ids, 1000))
		require.EqualValues(t, 1, s.c.Stats().Loads)
		_, err := s.products.GetMany(t.Context(), ids)
		require.NoError(t, err)
		require.EqualValues(t, len(ids), s.c.Stats().Kinds["product"].CopyHits)
	})
}

func TestAClientWithoutCopiesSaysWhyOnce(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		var log strings.Builder
		c := s.node.Client(client.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		plain := cache.New(c, "product", s.db.one, cache.Near())
		for i := range int64(1500) {
			_, _ = plain.Get(t.Context(), i/3) // most rows are missing
		}
		require.Empty(t, log.String())
		tagged := cache.New(c, "tagged", s.db.one, cache.Near()).Tagged(func(int64, product) []string { return []string{"all"} })
		for range 1000 {
			_, err := tagged.Get(t.Context(), 1)
			require.NoError(t, err)
		}
		require.Equal(t, 1, strings.Count(log.String(), "hits get no copies"))
	})
}

func TestWriteOverASlowNetworkTakesOneMoreRoundTrip(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		const trip = 12 * time.Millisecond
		s.node.SetFaults(clienttest.Faults{Delay: trip})
		var slow int
		for i := range 20 {
			require.True(t, getsCopy(s, s.products, 1))
			time.Sleep(time.Duration(i) * time.Millisecond) // the writes meet each phase of a renewal
			began := time.Now()
			require.NoError(t, s.products.Invalidate(t.Context(), 1))
			if time.Since(began) > 3*trip { // a renewal may be under way
				slow++
			}
		}
		require.Equal(t, 1, slow, "the client learns from the first write that waits for the whole lease")
	})
}

func TestClosedHolderDelaysNobody(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		require.True(t, getsCopy(s, s.products, 1))
		require.NoError(t, s.c.Close())
		began := time.Now()
		require.NoError(t, s.node.Client(client.Options{}).Invalidate(t.Context(), s.products.Key(1)))
		require.Zero(t, time.Since(began))
	})
}

func TestCheckFreshnessComparesCopies(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		require.True(t, getsCopy(s, s.products, 1))
		compared := make(chan time.Duration)
		s.c.Observe(client.Observer{Freshness: func(_ context.Context, _ string, staleFor time.Duration) { compared <- staleFor }})
		s.c.CheckFreshness(client.FreshnessOptions{Share: 1})
		for _, old := range []bool{false, true} {
			time.Sleep(2 * time.Second)
			get(t, s.products, 1)
			require.Equal(t, old, <-compared > 0)
			s.db.set(product{ID: 1, Cents: 200})
		}
	})
}

type retiringFence struct {
	client.Fencer
	retired atomic.Bool
}

func (f *retiringFence) Installed(context.Context, string, uint32) error {
	if f.retired.Load() {
		return client.ErrRetired
	}
	return nil
}

// K23: 1 Cluster B retires A, which still runs. 2 W commits through B. 3 C sends no read, and so never asks the database.
func TestSchedule_K23_RetiredClusterLosesItsCopies(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, time.Minute} {
		inNearShop(t, func(t *testing.T, s *nearShop) {
			fence := new(retiringFence)
			s.c = s.node.Client(client.Options{Fencer: fence})
			products := cache.New(s.c, "product", s.db.one, cache.Near())
			require.True(t, getsCopy(s, products, 1))
			fence.retired.Store(true)
			s.db.set(product{ID: 1, Cents: 200})
			for began := time.Now(); time.Since(began) < 25*time.Second; time.Sleep(pause) {
				get(t, products, 1)
			}
			require.EqualValues(t, 200, get(t, products, 1).Cents)
		})
	}
}

// K10: 1 W's ld waits. 2 The replies to W's reads of other keys wait behind it.
func TestSchedule_K10_ReadsPassAWaitingWrite(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		s.cutHolder(t)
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
func TestSchedule_K11_CopyHasClaimsOnItsParts(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		pages := cache.New(s.c, "page", s.products.Get)
		books := cache.New(s.c, "book", pages.Get, cache.Near())
		for cents := range int64(3) {
			require.True(t, getsCopy(s, books, 1))
			require.NoError(t, s.products.Update(t.Context(), 1, s.db.put(product{ID: 1, Cents: cents})))
			require.Equal(t, cents, get(t, books, 1).Cents)
		}
		tagged := cache.New(s.c, "tagged", s.db.one).Tagged(func(int64, product) []string { return []string{"x"} })
		require.False(t, getsCopy(s, cache.New(s.c, "list", tagged.Get, cache.Near()), 1))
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
		s.cutHolder(t)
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
			s.cutHolder(t)
			before := s.c.Stats().CopyHits
			waited := func() {
				get(t, s.products, 1)
				require.Equal(t, before, s.c.Stats().CopyHits, name)
			}
			require.NoError(t, write(t.Context(), waited), name)
			waited()

			s.cutHolder(t)
			short, cancel := context.WithTimeout(t.Context(), 15*time.Millisecond)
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
		s.cutHolder(t)
		done := make(chan error)
		go func() { done <- s.products.Update(t.Context(), 1, noWrite) }()
		time.Sleep(time.Millisecond)
		began := time.Now()
		assert.NoError(t, s.products.Update(t.Context(), 2, noWrite))
		assert.Less(t, time.Since(began), 10*time.Millisecond)
		require.NoError(t, <-done)
	})
}

func TestSchedule_K16_ReadsPassTheReleaseOfAVoidLease(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		void, err := s.c.GetWithLease(t.Context(), s.products.Key(1), client.LeaseOptions{})
		require.NoError(t, err)
		require.NoError(t, s.products.Invalidate(t.Context(), 1))
		s.cutHolder(t)
		began := time.Now()
		require.NoError(t, s.c.GiveBack(t.Context(), void.Lease))
		get(t, cache.New(s.c, "other", constant(1)), 1)
		require.Zero(t, time.Since(began))
	})
}

func TestAScanDisplacesNoCopies(t *testing.T) {
	inNearShop(t, func(t *testing.T, s *nearShop) {
		same := func(_ context.Context, id int) (int, error) { return id, nil }
		ids := make([]int, 2000)
		for i := range ids {
			ids[i] = i
		}
		require.NoError(t, cache.New(s.c, "number", same).Warm(t.Context(), ids, 1e6))
		numbers := cache.New(s.c, "number", same, cache.Near())
		copies := func(ids []int) uint64 {
			before := s.c.Stats().CopyHits
			for _, id := range ids {
				_, err := numbers.Get(t.Context(), id)
				require.NoError(t, err)
			}
			return s.c.Stats().CopyHits - before
		}
		require.NoError(t, s.c.Ready(t.Context()))
		require.NoError(t, numbers.Warm(t.Context(), ids[:100], 1e6))
		require.Zero(t, copies(ids[200:1000]))
		_, err := numbers.GetMany(t.Context(), ids[1000:])
		require.NoError(t, err)
		require.EqualValues(t, 100, copies(ids[:100]))
		require.NotZero(t, copies([]int{100, 100, 100}), "a key that becomes popular gets its copy")
	})
}
