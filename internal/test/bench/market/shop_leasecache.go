package main

import (
	"context"
	"errors"
	"log/slog"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/client/store"
)

// leaseShop is the marketplace on the Go client.
type leaseShop struct {
	client        *client.Client
	fence         *pgxfence.Fence
	rows, batches [tables]*cache.Cache[int, row]
	sessions      *store.Store[int, session]
	carts         *store.Store[int, []int]
}

func newLeaseShop(ctx context.Context, config *setup, primary, source *pgxpool.Pool) (shop, error) {
	fence := pgxfence.New(primary, config.Stack.fenceOptions())
	if config.Stack.LoadsOnReplica {
		fence.UseReplicas(source)
	}
	c, err := client.New(client.Options{Addrs: config.Addrs, Fencer: fence, NearBytes: config.Scale.CopyBytes, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	s := &leaseShop{
		client:   c,
		fence:    fence,
		sessions: store.New[int, session](c, "session", ttl).MayLose().Sliding(), // some stacks declare nothing
		carts:    store.New[int, []int](c, "cart", ttl).MayLose(),
	}
	for t := range tables {
		one := pgxfence.Query[int](fence, selects[t]+byID, scanRow)
		many := pgxfence.QueryBatch(fence, selects[t]+byIDs, scanRow, func(r row) int { return r.ID })
		s.rows[t] = cache.New(c, tableNames[t], one, cache.TTL(ttl), cache.Near())
		s.batches[t] = cache.NewBatch(c, tableNames[t], many, cache.TTL(ttl))
	}
	return s, c.Ready(ctx)
}

func (s *leaseShop) read(ctx context.Context, t table, id int) (row, error) {
	return s.rows[t].Get(ctx, id)
}

func (s *leaseShop) write(ctx context.Context, t table, id int, version int32) error {
	return s.rows[t].Update(ctx, id, s.fence.Exec(writes[t], id, version))
}

func (s *leaseShop) resume(ctx context.Context, user int) error {
	_, err := s.sessions.Get(ctx, user)
	if errors.Is(err, store.ErrNotFound) {
		err = s.sessions.Set(ctx, user, newSession(user))
	}
	return err
}

func (s *leaseShop) addToCart(ctx context.Context, user, product int) (int, error) {
	items, err := s.carts.Change(ctx, user, func(items *[]int) error {
		*items = append(*items, product)
		return nil
	})
	return len(items), err
}

func (s *leaseShop) fill(ctx context.Context, t table, ids []int) error {
	return s.batches[t].Warm(ctx, ids, 1e9)
}

func (s *leaseShop) counts() (loads, copies uint64) {
	stats := s.client.Stats()
	return stats.Loads - stats.LoadErrors, stats.CopyHits
}

func (s *leaseShop) close() { _ = s.client.Close() } // the process ends next
