package frameworks

import (
	"context"
	"database/sql"
	"errors"

	"gorm.io/gorm"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/docs/examples/frameworks/queries"
)

// These loaders need no mapping but tables = ["public.*"]. The program writes as it always did, and a follower invalidates.

// QueriedWithSQLC returns a cache of prices that reads with the queries of sqlc.
func QueriedWithSQLC(c *client.Client, db *sqlcache.DB) *cache.Cache[int64, int64] {
	return cache.New(c, "sqlc-price", sqlcache.Load(db, func(ctx context.Context, q sqlcache.Conn, id int64) (int64, error) {
		return queries.New(q).GetPrice(ctx, id)
	}))
}

// QueriedWithGORM returns a cache of prices that reads with GORM.
func QueriedWithGORM(c *client.Client, db *sqlcache.DB, orm *gorm.DB) *cache.Cache[int64, int64] {
	return cache.New(c, "gorm-price", sqlcache.Load(db, func(ctx context.Context, q sqlcache.Conn, id int64) (int64, error) {
		var p Product
		err := on(ctx, orm, q).First(&p, id).Error
		if errors.Is(err, gorm.ErrRecordNotFound) {
			err = sql.ErrNoRows
		}
		return p.Price, err
	}))
}
