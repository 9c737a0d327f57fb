package cache_test

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// priced is product in the next release, which counts in euros.
type priced struct {
	ID    int64   `json:"id"`
	Euros float64 `json:"cents"`
}

// releases are two releases of a program that run side by side, each with its own client.
type releases struct {
	c          *client.Client
	rows       *table
	old        *cache.Cache[int64, product]
	next       *cache.Cache[int64, priced]
	oldQueries func() int
}

func startReleases(t *testing.T, options ...cache.Option) *releases {
	node := testnode.Start(t)
	r := &releases{c: connect(t, node), rows: newTable(sql.ErrNoRows, pencil)}
	var oldQueries atomic.Int64
	r.old = cache.New(connect(t, node), "product", func(ctx context.Context, id int64) (product, error) {
		oldQueries.Add(1)
		return r.rows.one(ctx, id)
	}, options...)
	r.next = cache.New(connect(t, node), "product", func(ctx context.Context, id int64) (priced, error) {
		p, err := r.rows.one(ctx, id)
		return priced{ID: p.ID, Euros: float64(p.Cents) / 100}, err
	}, cache.Version(1))
	r.oldQueries = func() int { return int(oldQueries.Load()) }
	return r
}

func (r *releases) read(t *testing.T, cents int64) {
	t.Helper()
	p, err := r.old.Get(testCtx(t), 7)
	require.NoError(t, err)
	require.Equal(t, cents, p.Cents)
	many, err := r.old.GetMany(testCtx(t), []int64{7})
	require.NoError(t, err)
	require.Equal(t, cents, many[7].Cents)
	r.readNext(t, cents)
}

func (r *releases) readNext(t *testing.T, cents int64) {
	t.Helper()
	p, err := r.next.Get(testCtx(t), 7)
	require.NoError(t, err)
	require.Equal(t, float64(cents)/100, p.Euros)
	many, err := r.next.GetMany(testCtx(t), []int64{7})
	require.NoError(t, err)
	require.Equal(t, float64(cents)/100, many[7].Euros)
}

func TestReleasesSideBySide(t *testing.T) {
	r := startReleases(t)
	_, err := r.old.Get(testCtx(t), 7)
	require.NoError(t, err)
	require.Zero(t, peek(t, r.c, "product:7").Flags&^reserved.MaskFingerprint)
	r.readNext(t, 120)
	require.Equal(t, 2, r.rows.count(), "the next release has loaded its own layout")
	stored := peek(t, r.c, "product:7")
	require.NotZero(t, stored.Flags)

	before := r.oldQueries()
	r.read(t, 120)
	require.Equal(t, before, r.oldQueries(), "the older release keeps its hits")
	require.Equal(t, stored.Version, peek(t, r.c, "product:7").Version, "nobody replaces a value")

	dearer := pencil
	dearer.Cents = 130
	require.NoError(t, r.old.Update(testCtx(t), 7, r.rows.put(dearer)))
	r.read(t, 130)
	require.NoError(t, r.next.Update(testCtx(t), 7, r.rows.put(pencil)))
	r.read(t, 120)
	r.rows.set(dearer)
	require.NoError(t, r.next.Invalidate(testCtx(t), 7))
	r.read(t, 130)
	r.rows.set(pencil)
	require.NoError(t, r.old.Invalidate(testCtx(t), 7))
	r.read(t, 120)
}

// The older release would refresh a value that soon expires.
func TestOlderReleaseDoesNotRefreshNewerLayout(t *testing.T) {
	r := startReleases(t, refreshing...)
	r.readNext(t, 120)
	stored := peek(t, r.c, "product:7")
	store(t, r.c, "product:7", string(stored.Value), client.FillOptions{Flags: stored.Flags, TTL: 2 * time.Minute})
	stored = peek(t, r.c, "product:7")
	for range 3 {
		p, err := r.old.Get(testCtx(t), 7)
		require.NoError(t, err)
		require.Equal(t, pencil, p)
	}
	require.Equal(t, stored.Version, peek(t, r.c, "product:7").Version)
}

// A new release finds a hundred older values: one query, not a hundred.
func TestManyOutdatedValuesAreReplacedByOneQuery(t *testing.T) {
	all, ids := numbered(100)
	c := connect(t, testnode.Start(t))
	rows := newTable(sql.ErrNoRows, all...)
	_, err := cache.NewBatch(c, "product", rows.many).GetMany(testCtx(t), ids)
	require.NoError(t, err)
	next := cache.NewBatch(c, "product", rows.many, cache.Version(1))
	for range 2 {
		found, err := next.GetMany(testCtx(t), ids)
		require.NoError(t, err)
		require.Len(t, found, 100)
	}
	require.Equal(t, 2, rows.count())
}

// Twenty readers in four programs find a value that none can decode: one of them loads it.
func TestUnreadableValueIsLoadedOnce(t *testing.T) {
	for name, ttl := range map[string]time.Duration{"with a time to live": time.Minute, "without": 0} {
		t.Run(name, func(t *testing.T) {
			node := testnode.Start(t)
			c := connect(t, node)
			rows := newTable(sql.ErrNoRows, pencil)
			store(t, c, "product:7", "garbage", client.FillOptions{TTL: ttl})
			var readers sync.WaitGroup
			for range 4 {
				products := cache.New(connect(t, node), "product", rows.one)
				for range 5 {
					readers.Go(func() {
						p, err := products.Get(testCtx(t), 7)
						if err != nil || p != pencil {
							t.Error(p, err)
						}
					})
				}
			}
			readers.Wait()
			if ttl > 0 {
				require.Equal(t, 1, rows.count())
			} else {
				require.Less(t, rows.count(), 10, "an invalidation may meet another program's load")
			}
			require.JSONEq(t, `{"id":7,"category":"office","cents":120}`, string(peek(t, c, "product:7").Value))
		})
	}
}

// The readers of an older release share their loads.
func TestNewerLayoutIsNoStampede(t *testing.T) {
	r := startReleases(t)
	r.readNext(t, 120)
	before := r.rows.count()
	r.rows.during = func() { time.Sleep(20 * time.Millisecond) }
	var readers sync.WaitGroup
	for range 20 {
		readers.Go(func() {
			p, err := r.old.Get(testCtx(t), 7)
			if err != nil || p != pencil {
				t.Error(p, err)
			}
		})
	}
	readers.Wait()
	require.Less(t, r.rows.count()-before, 10)
}

// If the loader fails, the error is returned after one attempt, and the outdated value is not.
func TestOutdatedValueAndLoaderThatFails(t *testing.T) {
	c := connect(t, testnode.Start(t))
	store(t, c, "value:1", "garbage", client.FillOptions{TTL: time.Minute})
	broken := errors.New("broken")
	loads, fails := 0, true
	values := cache.New(c, "value", func(context.Context, int) (int, error) {
		loads++
		if fails {
			return 0, broken
		}
		return 5, nil
	})
	_, err := values.Get(testCtx(t), 1)
	require.ErrorIs(t, err, broken)
	require.Equal(t, 1, loads)
	fails = false
	got, err := values.Get(testCtx(t), 1)
	require.NoError(t, err)
	require.Equal(t, 5, got)
}

// Flags of other programs are not taken for a later version.
func TestForeignFlags(t *testing.T) {
	c := connect(t, testnode.Start(t))
	rows := newTable(sql.ErrNoRows, pencil)
	store(t, c, "product:7", "a:1:{}", client.FillOptions{Flags: 4, TTL: time.Minute})
	products := cache.New(c, "product", rows.one)
	for range 3 {
		p, err := products.Get(testCtx(t), 7)
		require.NoError(t, err)
		require.Equal(t, pencil, p)
	}
	require.Equal(t, 1, rows.count())
}
