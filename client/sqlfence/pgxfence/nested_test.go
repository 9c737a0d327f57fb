package pgxfence_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

func TestNestedLoadsInAFullPool(t *testing.T) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		return
	}
	config, err := pgxpool.ParseConfig(dsn)
	require.NoError(t, err)
	config.MaxConns = 4
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	f := pgxfence.New(pool, sqlfence.Options{})
	c := newCache(t, f)
	products := cache.New(c, "product", pgxfence.Load(f, func(_ context.Context, _ pgx.Tx, id int) (int, error) { return id, nil }))
	read := func(ctx context.Context, _ pgx.Tx, id int) (int, error) {
		time.Sleep(5 * time.Millisecond) // so that the pool fills up
		return products.Get(ctx, id)
	}
	orders := cache.New(c, "order", pgxfence.Load(f, read))
	var all sync.WaitGroup
	for id := range 15 {
		all.Go(func() {
			n, err := orders.Get(t.Context(), id)
			assert.NoError(t, err)
			assert.Equal(t, id, n)
		})
		all.Go(func() {
			assert.NoError(t, products.Update(t.Context(), id, f.Write(func(ctx context.Context, tx pgx.Tx) error {
				_, err := read(ctx, tx, id)
				return err
			})))
		})
	}
	all.Wait()
}
