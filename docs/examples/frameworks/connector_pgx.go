package frameworks

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/docs/examples/frameworks/pgxqueries"
)

// Catalog is a service on pgx's own pool, with the queries that `sqlc generate` makes for pgx/v5. Only OpenPool and
// NewCatalog know of the cache.
type Catalog struct {
	pool    *pgxcache.Pool
	queries *pgxqueries.Queries
}

// OpenPool takes the place of pgxpool.New. Its result is an ordinary pool, which can later be wrapped.
func OpenPool(ctx context.Context, dsn string) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	return pgxpool.NewWithConfig(ctx, pgxcache.Watch(config))
}

// NewCatalog caches the queries of a pool from OpenPool.
func NewCatalog(c *client.Client, pool *pgxpool.Pool) (*Catalog, error) {
	cached, err := pgxcache.Wrap(c, pool, sqlcache.Options{})
	if err != nil {
		return nil, err
	}
	return &Catalog{pool: cached, queries: pgxqueries.New(cached)}, nil
}

// Close closes the connector's own connections. It leaves the bare pool open.
func (s *Catalog) Close() { s.pool.Close() }

// Price comes from the cache until the product's row changes.
func (s *Catalog) Price(ctx context.Context, id int64) (int64, error) {
	return s.queries.GetPrice(ctx, id)
}

// SetPrices changes several prices in one transaction. It returns when all instances of the service will read them.
func (s *Catalog) SetPrices(ctx context.Context, prices map[int64]int64) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		for id, price := range prices {
			if err := s.queries.WithTx(tx).SetPrice(ctx, pgxqueries.SetPriceParams{ID: id, Price: price}); err != nil {
				return err
			}
		}
		return nil
	})
}
