package cache_test

import (
	"bytes"
	"compress/flate"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// site has pages that are made from products.
type site struct {
	node     *testnode.Node
	c        *client.Client
	db       *table
	products *cache.Cache[int64, product]
	pages    *cache.Cache[int64, product]
	renders  atomic.Int64
}

func newSite(t *testing.T, options ...cache.Option) *site {
	s := &site{node: testnode.Start(t), db: newTable(sql.ErrNoRows, product{ID: 1, Cents: 100}, product{ID: 2, Cents: 100})}
	s.c = connect(t, s.node)
	s.products = cache.NewBatch(s.c, "product", s.db.many).Tagged(func(int64, product) []string { return []string{"all"} })
	s.pages = cache.New(s.c, "page", s.render, options...)
	return s
}

func (s *site) render(ctx context.Context, id int64) (product, error) {
	s.renders.Add(1)
	return s.products.Get(ctx, id)
}

func TestPageFollowsItsPart(t *testing.T) {
	s, ctx := newSite(t, cache.Version(3), cache.Compress(1)), testCtx(t)
	books := cache.New(s.c, "book", s.pages.Get)
	writers := []func(p product) error{
		func(p product) error { return s.products.Update(ctx, 1, s.db.put(p)) },
		func(p product) error { return s.products.UpdateTag(ctx, "all", s.db.put(p)) },
		func(p product) error { s.db.set(p); return s.c.Invalidate(ctx, "product:1") },
		func(p product) error { s.db.set(p); return s.products.Flush(ctx) },
	}
	get(t, books, 1)
	for i := range 2 * len(writers) {
		want := product{ID: 1, Cents: int64(i), Category: strings.Repeat("x", 200)}
		require.NoError(t, writers[i/2](want))
		if i%2 == 1 {
			get(t, s.products, 1) // so that the part differs, and is not merely absent
		}
		require.Equal(t, want, get(t, books, 1))
		found, err := s.pages.GetMany(ctx, []int64{1})
		require.NoError(t, err)
		require.Equal(t, want, found[1])
		require.Equal(t, want, get(t, books, 1))
		require.EqualValues(t, i+2, s.renders.Load())
	}
	require.True(t, json.Valid(peek(t, s.c, "product:1").Value), "a value without parts keeps its bytes")
}

func TestPageWhileItsPartIsWritten(t *testing.T) {
	s := newSite(t)
	get(t, s.pages, 1)
	err := s.products.Update(testCtx(t), 1, func(context.Context, client.Intents) error {
		s.db.set(product{ID: 1, Cents: 200})
		return errors.New("the reply to COMMIT is lost")
	})
	require.Error(t, err)
	require.EqualValues(t, 200, get(t, s.pages, 1).Cents)
}

func TestMissingPart(t *testing.T) {
	s := newSite(t)
	for range 2 {
		_, err := s.pages.Get(testCtx(t), 9)
		require.ErrorIs(t, err, cache.ErrNotFound)
	}
	require.EqualValues(t, 1, s.renders.Load())
	require.Zero(t, peek(t, s.c, "page:9").Flags&reserved.FlagMissing, "released clients would trust it")
	require.NoError(t, s.products.Update(testCtx(t), 9, s.db.put(product{ID: 9})))
	require.EqualValues(t, 9, get(t, s.pages, 9).ID)
}

// The schedule is at parts.DigestOf.
func TestPartWithTheSameValueFromOtherParts(t *testing.T) {
	s, from := newSite(t), int64(1)
	prices := cache.New(s.c, "price", func(ctx context.Context, _ int) (int64, error) {
		p, err := s.products.Get(ctx, from)
		return p.Cents, err
	})
	banners := cache.New(s.c, "banner", prices.Get)
	get(t, banners, 0)
	from = 2
	require.NoError(t, prices.Invalidate(testCtx(t), 0))
	get(t, prices, 0)
	require.NoError(t, s.products.Update(testCtx(t), 2, s.db.put(product{ID: 2, Cents: 200})))
	require.EqualValues(t, 200, get(t, banners, 0))
}

func TestPartsThatNoHitCouldConfirm(t *testing.T) {
	s := newSite(t)
	broken := cache.New(s.c, "broken", func(context.Context, int) (int, error) { return 0, io.EOF })
	foreign := cache.New(s.node.Client(t, func(o *client.Options) { o.Namespace = "other:" }), "n", constant(1))
	large := cache.New(s.c, "large", constant(make([]byte, 2<<20)))
	for name, read := range map[string]func(ctx context.Context){
		"failed":   func(ctx context.Context) { _, _ = broken.Get(ctx, 1) },
		"in batch": func(ctx context.Context) { _, _ = broken.GetMany(ctx, []int{1}) },
		"foreign":  func(ctx context.Context) { _, _ = foreign.Get(ctx, 1) },
		"large":    func(ctx context.Context) { _, _ = large.Get(ctx, 1) },
		"too many": func(ctx context.Context) { _, _ = s.products.GetMany(ctx, firstIDs(1025)) },
		"two versions": func(ctx context.Context) {
			p, _ := s.products.Get(ctx, 1)
			p.Cents++
			_ = s.products.Update(ctx, 1, s.db.put(p))
			_, _ = s.products.Get(ctx, 1)
		},
	} {
		load := func(ctx context.Context, _ int) (int, error) { read(ctx); return 7, nil }
		pages := cache.New(s.c, "with "+name, load)
		require.Equal(t, 7, get(t, pages, 1))
		require.Equal(t, client.Empty, peek(t, s.c, pages.Key(1)).Status, name)
		get(t, cache.New(s.c, "with "+name, load, cache.IgnoreParts()), 1)
		require.Equal(t, "7", string(peek(t, s.c, pages.Key(1)).Value), name)
	}
	require.EqualValues(t, 2, s.c.Stats().Warnings["bad parts"])
}

func firstIDs(n int) (ids []int64) {
	for id := range int64(n) {
		ids = append(ids, id)
	}
	return ids
}

func TestOneReaderReplacesAChangedPage(t *testing.T) {
	s := newSite(t)
	get(t, s.pages, 1)
	require.NoError(t, s.products.Update(testCtx(t), 1, s.db.put(product{ID: 1, Cents: 200})))
	s.db.during = func() { time.Sleep(50 * time.Millisecond) }
	var readers sync.WaitGroup
	for range 10 {
		pages := cache.New(connect(t, s.node), "page", s.render)
		readers.Go(func() {
			p, err := pages.Get(prompt(t), 1)
			assert.NoError(t, err)
			assert.EqualValues(t, 200, p.Cents)
		})
	}
	readers.Wait()
	require.EqualValues(t, 2, s.renders.Load())
}

func TestFailedReloadReturnsNoOldPage(t *testing.T) {
	s := newSite(t)
	get(t, s.pages, 1)
	require.NoError(t, s.products.Invalidate(testCtx(t), 1))
	s.db.during = func() { panic("the database is down") }
	_, err := s.pages.Get(prompt(t), 1)
	require.ErrorIs(t, err, cache.ErrPanic)
}

func TestBatchOfParentsAndChildrenIsCached(t *testing.T) {
	var loads, root atomic.Int64
	var depths *cache.Cache[int64, int64]
	depths = cache.NewBatch(connect(t, testnode.Start(t)), "depth", func(ctx context.Context, ids []int64) (map[int64]int64, error) {
		loads.Add(1)
		found := make(map[int64]int64)
		for _, id := range ids {
			found[id] = root.Load()
			if id > 0 {
				parent, err := depths.Get(ctx, id-1)
				if found[id] = parent + 1; err != nil {
					return nil, err
				}
			}
		}
		return found, nil
	})
	for n := range int64(2) {
		root.Store(n)
		require.NoError(t, depths.Invalidate(testCtx(t), 0))
		for range 2 {
			loads.Store(0)
			found, err := depths.GetMany(prompt(t), []int64{0, 2, 3})
			require.NoError(t, err)
			require.Equal(t, map[int64]int64{0: n, 2: n + 2, 3: n + 3}, found)
		}
		require.Zero(t, loads.Load())
	}
}

func TestDamagedPartsAreReplaced(t *testing.T) {
	s := newSite(t)
	want := get(t, s.pages, 1)
	whole := peek(t, s.c, "page:1")
	_, err := io.ReadAll(flate.NewReader(bytes.NewReader(whole.Value)))
	require.Error(t, err, "a released verify must find the value unreadable")
	damaged := [][]byte{bytes.Replace(whole.Value, []byte("\x09product"), []byte("\xffproduct"), 1)}
	for n := range whole.Value {
		damaged = append(damaged, whole.Value[:n])
	}
	for _, data := range damaged {
		store(t, s.c, "page:1", string(data), client.FillOptions{Flags: whole.Flags, TTL: time.Hour})
		require.Equal(t, want, get(t, s.pages, 1))
		require.Equal(t, whole.Value, peek(t, s.c, "page:1").Value)
	}
}

func TestLargeBatchWithPartsIsCached(t *testing.T) {
	c := strict(t, testnode.Start(t))
	numbers := cache.New(c, "n", func(_ context.Context, id int64) (int64, error) { return id, nil })
	pages := cache.NewBatch(c, "page", numbers.GetMany)
	var loads uint64
	for range 2 {
		loads = c.Stats().Loads
		found, err := pages.GetMany(testCtx(t), firstIDs(1100))
		require.NoError(t, err)
		for _, id := range firstIDs(1100) {
			require.Equal(t, id, found[id])
		}
	}
	require.Equal(t, loads, c.Stats().Loads)
	require.Less(t, len(peek(t, c, "page:7").Value), 2000)
}

func TestFormerPartInDoubt(t *testing.T) {
	s, ids := newSite(t), []int64{1, 2}
	counts := cache.New(s.c, "count", func(ctx context.Context, _ int) (int, error) {
		s.renders.Add(1)
		found, err := s.products.GetMany(ctx, ids)
		return len(found), err
	})
	get(t, counts, 0)
	ids = ids[:1]
	require.NoError(t, s.products.Invalidate(testCtx(t), 1))
	require.Error(t, s.products.Update(testCtx(t), 2, func(context.Context, client.Intents) error { return io.EOF }))
	for range 3 {
		require.Equal(t, 1, get(t, counts, 0))
	}
	require.EqualValues(t, 2, s.renders.Load())
}

// markedLoader stands for sqlcache.Load.
func markedLoader(t *testing.T, c *client.Client, value string) func(context.Context, int) (string, error) {
	announcement := &deps.Part{Key: reserved.AnnouncementKey, Data: []byte("x")}
	store(t, c, announcement.Key, "x", client.FillOptions{})
	load := func(ctx context.Context, _ int) (string, error) {
		deps.RecorderOf(ctx).AddMarker(announcement)
		return value, nil
	}
	deps.MarkLoader(load)
	return load
}

// Q8: 1 An instance with the earlier loader stores a value. 2 A new one serves it. 3 Its table changes, but it has no marker.
func TestSchedule_Q8_ValueOfAnEarlierLoader(t *testing.T) {
	c := connect(t, testnode.Start(t))
	load := markedLoader(t, c, "new")
	get(t, cache.New(c, "plain", constant("old"), cache.NoFingerprint()), 1)
	require.Equal(t, "new", get(t, cache.New(c, "plain", load, cache.NoFingerprint()), 1))
	require.Equal(t, "new", get(t, cache.New(c, "plain", markedLoader(t, c, "loaded again"), cache.NoFingerprint()), 1))

	get(t, cache.New(c, "outer", cache.New(c, "inner", markedLoader(t, c, "old")).Get), 1)
	require.Equal(t, "new", get(t, cache.New(c, "outer", load), 1), "the markers were only those of a part")
}
