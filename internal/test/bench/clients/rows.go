package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/bradfitz/gomemcache/memcache"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
)

type preparation func(ctx context.Context, s *sides) (*trial, error)

var rows = []struct {
	name    string
	prepare preparation
}{
	{"hit, 4 columns", hits(numbers, newItem, 1000, 1)},
	{"hit, 30 columns", hits(numbers, newBooking, 1000, 1)},
	{"hit, list of 200", hits(numbers, newBookings, 20, 1)},
	{"hit, list of 200 with decimals", hits(numbers, newInvoice, 20, 1)},
	{"hit, 200 kB", hits(numbers, newPage, 20, 1)},
	{"hit, 200 kB of `[]byte`", hits(numbers, func(int64) []byte { return []byte(html) }, 20, 1)},
	{"hit, 4 columns, text ids", hits(emails, newItem, 1000, 1)},
	{"`GetMany`, 10 hits", hits(numbers, newItem, 10_000, 10)},
	{"`GetMany`, 100 hits", hits(numbers, newItem, 10_000, 100)},
	{"`GetMany`, 100 hits, text ids", hits(emails, newItem, 10_000, 100)},
	{"`GetMany`, 5,000 hits", hits(numbers, newItem, 10_000, 5000)},
	{"not read lately: hit, list of 200", hits(numbers, newBookings, 2000, 1)},
	{"not read lately: `GetMany`, 100 hits", hits(numbers, newItem, 600_000, 100)},
	{"miss, 4 columns", misses(newItem(1), 1)},
	{"miss, 30 columns", misses(newBooking(1), 1)},
	{"miss, list of 200", misses(newBookings(1), 1)},
	{"miss, 200 kB", misses(newPage(1), 1)},
	{"`GetMany`, 100 misses", misses(newItem(1), 100)},
	{"`Invalidate`, 1 key", invalidations(1)},
	{"`Invalidate`, 500 keys", invalidations(500)},
	{"`store`: `Get`, 4 columns", storeReads},
	{"`store`: `Set`, 4 columns", storeWrites},
	{"`pgxcache.Wrap`: hit, 4 columns, from the node", poolHits(-1)},
	{"`pgxcache.Wrap`: the same from its copy", poolHits(0)},
	{"hit after a pause of 20 ms, beside gomemcache", afterPause},
}

// typed is a cache of either side.
type typed[K comparable, V any] interface {
	Get(ctx context.Context, id K) (V, error)
	GetMany(ctx context.Context, ids []K) (map[K]V, error)
	Invalidate(ctx context.Context, ids ...K) error
}

// idType makes the ids of rows from their numbers.
type idType[K comparable] struct {
	of     func(n int64) K
	number func(id K) int64
	text   func(id K) string
}

var (
	numbers = idType[int64]{
		of: func(n int64) int64 { return n }, number: func(id int64) int64 { return id },
		text: func(id int64) string { return strconv.FormatInt(id, 10) },
	}
	emails = idType[string]{
		of: func(n int64) string { return fmt.Sprintf("guest%d@example.org", n) },
		number: func(id string) (n int64) {
			_, _ = fmt.Sscanf(id, "guest%d", &n) // it is a result of the function above
			return n
		},
		text: func(id string) string { return id },
	}
)

var kinds atomic.Int64

func newKind() string { return fmt.Sprint("product", kinds.Add(1)) }

func newCaches[K comparable, V any](s *sides, ids idType[K], batch int, loadNumber func(n int64) V) (ours, theirs typed[K, V]) {
	kind, load := newKind(), func(id K) V { return loadNumber(ids.number(id)) }
	theirs = aside[K, V]{s.rueidis, kind, ids.text, load}
	if batch == 1 {
		return cache.New(s.ours, kind, func(_ context.Context, id K) (V, error) { return load(id), nil }), theirs
	}
	return cache.NewBatch(s.ours, kind, func(_ context.Context, ids []K) (map[K]V, error) {
		found := make(map[K]V, len(ids))
		for _, id := range ids {
			found[id] = load(id)
		}
		return found, nil
	}), theirs
}

func read[K comparable, V any](ctx context.Context, from typed[K, V], ids []K) error {
	if len(ids) == 1 {
		_, err := from.Get(ctx, ids[0])
		return err
	}
	found, err := from.GetMany(ctx, ids)
	if err == nil && len(found) != len(ids) {
		err = fmt.Errorf("%d ids have %d rows", len(ids), len(found))
	}
	return err
}

// shuffled returns the ids of the numbers below n. Those of a program are rarely sorted.
func (t idType[K]) shuffled(n int) []K {
	ids := make([]K, n)
	for i, number := range rand.Perm(n) {
		ids[i] = t.of(int64(number))
	}
	return ids
}

func window[K any](ids []K, n int64, size int) []K { return ids[n%int64(len(ids)-size+1):][:size] }

// counts returns the check that each call has raised one of the client's counters by some number.
func counts(c *client.Client, each int, what string, counter func(client.Stats) uint64) func(calls int64) error {
	last := counter(c.Stats())
	return func(calls int64) error {
		before := last
		last = counter(c.Stats())
		if last-before != uint64(calls)*uint64(each) {
			return fmt.Errorf("%d calls have made %d %s", calls, last-before, what)
		}
		return nil
	}
}

func hits[K comparable, V any](idType idType[K], load func(n int64) V, cached, batch int) preparation {
	return func(ctx context.Context, s *sides) (*trial, error) {
		ours, theirs := newCaches(s, idType, batch, load)
		ids := idType.shuffled(cached)
		for some := range slices.Chunk(ids, batch) {
			if err := cmp.Or(read(ctx, ours, some), read(ctx, theirs, some)); err != nil {
				return nil, err
			}
		}
		return &trial{
			ours:   func(ctx context.Context, n int64) error { return read(ctx, ours, window(ids, n, batch)) },
			theirs: func(ctx context.Context, n int64) error { return read(ctx, theirs, window(ids, n, batch)) },
			check:  counts(s.ours, batch, "hits", func(s client.Stats) uint64 { return s.Hits }),
		}, nil
	}
}

// misses reads new ids, whose loader takes no time. Both servers evict the values when they are full.
func misses[V any](value V, batch int) preparation {
	return func(_ context.Context, s *sides) (*trial, error) {
		ours, theirs := newCaches(s, numbers, batch, func(int64) V { return value })
		var next atomic.Int64
		readNew := func(from typed[int64, V]) call {
			return func(ctx context.Context, _ int64) error {
				ids, end := make([]int64, batch), next.Add(int64(batch))
				for i := range ids {
					ids[i] = end - int64(i)
				}
				return read(ctx, from, ids)
			}
		}
		fills := counts(s.ours, batch, "fills", func(s client.Stats) uint64 { return s.Fills })
		return &trial{ours: readNew(ours), theirs: readNew(theirs), check: fills}, nil
	}
}

// invalidations names keys that are not cached.
func invalidations(batch int) preparation {
	return func(_ context.Context, s *sides) (*trial, error) {
		ours, theirs := newCaches(s, numbers, batch, newItem)
		ids := numbers.shuffled(100_000)
		return &trial{
			ours:   func(ctx context.Context, n int64) error { return ours.Invalidate(ctx, window(ids, n, batch)...) },
			theirs: func(ctx context.Context, n int64) error { return theirs.Invalidate(ctx, window(ids, n, batch)...) },
			check:  counts(s.ours, batch, "invalidations", func(s client.Stats) uint64 { return s.Invalidations }),
		}, nil
	}
}

// afterPause has gomemcache on memcached as its rival, which is the faster one for a lone caller.
func afterPause(ctx context.Context, s *sides) (*trial, error) {
	t, err := hits(numbers, newItem, 1, 1)(ctx, s)
	if err != nil {
		return nil, err
	}
	t.pause = 20 * time.Millisecond
	t.theirs = func(context.Context, int64) error {
		found, err := s.gomemcache.Get("product:0")
		if err != nil {
			return err
		}
		return json.Unmarshal(found.Value, new(item))
	}
	data, err := json.Marshal(newItem(0))
	return t, cmp.Or(err, s.gomemcache.Set(&memcache.Item{Key: "product:0", Value: data}))
}
