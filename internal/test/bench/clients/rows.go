package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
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
	{"hit, 4 columns", hits(newItem, 1000, 1)},
	{"hit, 30 columns", hits(newBooking, 1000, 1)},
	{"hit, list of 200", hits(newBookings, 20, 1)},
	{"hit, 200 kB", hits(newPage, 20, 1)},
	{"`GetMany`, 10 hits", hits(newItem, 10_000, 10)},
	{"`GetMany`, 100 hits", hits(newItem, 10_000, 100)},
	{"`GetMany`, 5,000 hits", hits(newItem, 10_000, 5000)},
	{"miss, 4 columns", misses(newItem(1), 1)},
	{"miss, 30 columns", misses(newBooking(1), 1)},
	{"miss, list of 200", misses(newBookings(1), 1)},
	{"miss, 200 kB", misses(newPage(1), 1)},
	{"`GetMany`, 100 misses", misses(newItem(1), 100)},
	{"`Invalidate`, 1 key", invalidations(1)},
	{"`Invalidate`, 500 keys", invalidations(500)},
	{"hit after a pause of 20 ms, beside gomemcache", afterPause},
}

// typed is a cache of either side.
type typed[V any] interface {
	Get(ctx context.Context, id int64) (V, error)
	GetMany(ctx context.Context, ids []int64) (map[int64]V, error)
	Invalidate(ctx context.Context, ids ...int64) error
}

var kinds atomic.Int64

func newCaches[V any](s *sides, batch int, load func(id int64) V) (ours, theirs typed[V]) {
	kind := fmt.Sprint("product", kinds.Add(1))
	theirs = aside[V]{s.rueidis, kind, load}
	if batch == 1 {
		return cache.New(s.ours, kind, func(_ context.Context, id int64) (V, error) { return load(id), nil }), theirs
	}
	return cache.NewBatch(s.ours, kind, func(_ context.Context, ids []int64) (map[int64]V, error) {
		found := make(map[int64]V, len(ids))
		for _, id := range ids {
			found[id] = load(id)
		}
		return found, nil
	}), theirs
}

func read[V any](ctx context.Context, from typed[V], ids []int64) error {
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

// shuffled returns the ids below n. Those of a program are rarely sorted.
func shuffled(n int) []int64 {
	ids := make([]int64, n)
	for i, id := range rand.Perm(n) {
		ids[i] = int64(id)
	}
	return ids
}

func window(ids []int64, n int64, size int) []int64 { return ids[n%int64(len(ids)-size+1):][:size] }

// counts returns the check that each call has raised one of the client's counters by some number.
func (s *sides) counts(each int, what string, counter func(client.Stats) uint64) func(calls int64) error {
	last := counter(s.ours.Stats())
	return func(calls int64) error {
		before := last
		if last = counter(s.ours.Stats()); last-before != uint64(calls)*uint64(each) {
			return fmt.Errorf("%d calls have made %d %s", calls, last-before, what)
		}
		return nil
	}
}

func hits[V any](load func(id int64) V, cached, batch int) preparation {
	return func(ctx context.Context, s *sides) (*trial, error) {
		ours, theirs := newCaches(s, batch, load)
		ids := shuffled(cached)
		for some := range slices.Chunk(ids, batch) {
			if err := cmp.Or(read(ctx, ours, some), read(ctx, theirs, some)); err != nil {
				return nil, err
			}
		}
		return &trial{
			ours:   func(ctx context.Context, n int64) error { return read(ctx, ours, window(ids, n, batch)) },
			theirs: func(ctx context.Context, n int64) error { return read(ctx, theirs, window(ids, n, batch)) },
			check:  s.counts(batch, "hits", func(s client.Stats) uint64 { return s.Hits }),
		}, nil
	}
}

// misses reads new ids, whose loader takes no time. Both servers evict the values when they are full.
func misses[V any](value V, batch int) preparation {
	return func(_ context.Context, s *sides) (*trial, error) {
		ours, theirs := newCaches(s, batch, func(int64) V { return value })
		var next atomic.Int64
		readNew := func(from typed[V]) call {
			return func(ctx context.Context, _ int64) error {
				ids, end := make([]int64, batch), next.Add(int64(batch))
				for i := range ids {
					ids[i] = end - int64(i)
				}
				return read(ctx, from, ids)
			}
		}
		fills := s.counts(batch, "fills", func(s client.Stats) uint64 { return s.Fills })
		return &trial{ours: readNew(ours), theirs: readNew(theirs), check: fills}, nil
	}
}

// invalidations names keys that are not cached.
func invalidations(batch int) preparation {
	return func(_ context.Context, s *sides) (*trial, error) {
		ours, theirs := newCaches(s, batch, newItem)
		ids := shuffled(100_000)
		return &trial{
			ours:   func(ctx context.Context, n int64) error { return ours.Invalidate(ctx, window(ids, n, batch)...) },
			theirs: func(ctx context.Context, n int64) error { return theirs.Invalidate(ctx, window(ids, n, batch)...) },
			check:  s.counts(batch, "invalidations", func(s client.Stats) uint64 { return s.Invalidations }),
		}, nil
	}
}

// afterPause has gomemcache on memcached as its rival, which is the faster one for a lone caller.
func afterPause(ctx context.Context, s *sides) (*trial, error) {
	t, err := hits(newItem, 1, 1)(ctx, s)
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
