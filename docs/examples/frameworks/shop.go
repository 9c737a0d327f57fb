// Package frameworks shows how programs with sqlc, GORM, sqlx, bun and ent use Leasecache. It has a module of its own, so
// that Leasecache does not depend on these frameworks.
//
// cached_queries.go has loaders for sqlcache, and the files connector*.go open a cached database. Both need only a follower.
//
// The file of each framework has a loader and two writes. All of them read with cache.New and sqlfence.Load. They write with:
//
//	fence.Write       sqlc.go, gorm.go         the recommended form: the fence begins and commits, so it knows the outcome best
//	sqlfence.WriteTx  sqlx.go, ent.go, bun.go  for packages that need a transaction of their own type
//	fence.WriteVia    gorm.go, bun.go          for a transaction that begins and ends elsewhere; its function may run again
package frameworks

import (
	"context"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// Products are the products of a shop, in the table that schema.sql creates.
type Products interface {
	// Price returns a price from the cache, or cache.ErrNotFound.
	Price(ctx context.Context, id int64) (int64, error)
	SetPrice(ctx context.Context, id, price int64) error
	// Add adds a product. The database chooses its id.
	Add(ctx context.Context, price int64) (id int64, err error)
}

// shop is the part that all examples share.
type shop struct {
	client *client.Client
	fence  *sqlfence.Fence
	prices *cache.Cache[int64, int64] // by the id of the product
}

// newShop returns a shop that calls load after a miss, with a transaction to read in.
func newShop(c *client.Client, fence *sqlfence.Fence, load func(ctx context.Context, tx sqlfence.Conn, id int64) (int64, error)) shop {
	return shop{client: c, fence: fence, prices: cache.New(c, "product", sqlfence.Load(fence, load))}
}

func (s shop) Price(ctx context.Context, id int64) (int64, error) { return s.prices.Get(ctx, id) }
