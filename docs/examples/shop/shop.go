package shop

import (
	"context"
	"database/sql"
	_ "embed"
	"fmt"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/store"
)

// Shop has the functions behind the pages of the shop. It is safe for concurrent use.
type Shop struct {
	client *client.Client
	fence  *sqlfence.Fence

	products   *cache.Cache[int64, Product]
	categories *cache.Cache[string, []Product]
	accounts   *cache.Cache[int64, Account]
	carts      *store.Store[int64, Cart]
}

// New returns a shop on the fence's database. The client must have the fence as its
// Options.Fencer.
//
// Each kind of value has a cache. After a miss, sqlfence.Query runs its statement
// with a new snapshot, on a replica if the fence has one that is current.
// Values expire after ten minutes, which limits how long the shop shows a stale value
// after a write that bypasses it, such as an UPDATE in psql.
func New(fence *sqlfence.Fence, c *client.Client) *Shop {
	return &Shop{
		client:     c,
		fence:      fence,
		products:   cache.New(c, "product", sqlfence.Query[int64](fence, selectProduct, sqlfence.RowTo[Product])),
		categories: cache.New(c, "category", sqlfence.QueryList[string](fence, selectCategory, sqlfence.RowTo[Product])),
		accounts:   cache.New(c, "account", sqlfence.Query[int64](fence, selectAccount, sqlfence.RowTo[Account])),
		carts:      store.New[int64, Cart](c, "cart", cartLife).Sliding(),
	}
}

//go:embed schema.sql
var schema string

// Install creates the missing tables of the shop and of the fence.
func (s *Shop) Install(ctx context.Context, db *sql.DB) error {
	if _, err := db.ExecContext(ctx, schema); err != nil {
		return fmt.Errorf("shop: create the tables: %w", err)
	}
	cluster, err := s.client.Cluster(ctx)
	if err != nil {
		return err
	}
	return s.fence.Install(ctx, cluster.ID, cluster.Shards)
}

// exec runs a statement that must change a row, and returns missing if it changed none.
func exec(ctx context.Context, tx sqlfence.Conn, missing error, query string, args ...any) error {
	result, err := tx.ExecContext(ctx, query, args...)
	if err != nil {
		return err
	}
	rows, err := result.RowsAffected()
	if err == nil && rows == 0 {
		err = missing
	}
	return err
}
