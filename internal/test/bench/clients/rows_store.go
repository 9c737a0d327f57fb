package main

import (
	"cmp"
	"context"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/store"
)

const storedItems = 1000

// stores are a store and its rival, which both have the same values.
type stores struct {
	ours   *store.Store[int64, item]
	theirs aside[int64, item]
}

func newStores(ctx context.Context, s *sides) (*stores, error) {
	kind := newKind()
	both := &stores{store.New[int64, item](s.ours, kind, time.Hour), aside[int64, item]{s.rueidis, kind, numbers.text, newItem}}
	for n := range int64(storedItems) {
		if err := cmp.Or(both.setOurs(ctx, n), both.setTheirs(ctx, n)); err != nil {
			return nil, err
		}
	}
	return both, nil
}

func (s *stores) setOurs(ctx context.Context, n int64) error {
	return s.ours.Set(ctx, n%storedItems, newItem(n%storedItems))
}

func (s *stores) setTheirs(ctx context.Context, n int64) error {
	set, err := s.theirs.fill(s.theirs.key(n%storedItems), newItem(n%storedItems))
	return cmp.Or(err, s.theirs.Do(ctx, set).Error())
}

func storeReads(ctx context.Context, s *sides) (*trial, error) {
	both, err := newStores(ctx, s)
	if err != nil {
		return nil, err
	}
	return &trial{
		ours: func(ctx context.Context, n int64) error {
			_, err := both.ours.Get(ctx, n%storedItems)
			return err
		},
		theirs: func(ctx context.Context, n int64) error { return read(ctx, both.theirs, []int64{n % storedItems}) },
		check:  counts(s.ours, 1, "reads", func(s client.Stats) uint64 { return s.Stores[both.theirs.kind].Hits }),
	}, nil
}

func storeWrites(ctx context.Context, s *sides) (*trial, error) {
	both, err := newStores(ctx, s)
	if err != nil {
		return nil, err
	}
	writes := counts(s.ours, 1, "writes", func(s client.Stats) uint64 { return s.Stores[both.theirs.kind].Writes })
	return &trial{ours: both.setOurs, theirs: both.setTheirs, check: writes}, nil
}
