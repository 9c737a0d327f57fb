package frameworks

import (
	"context"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/docs/examples/frameworks/queries"
)

// SQLC are products with the queries that `sqlc generate` makes of query.sql.
type SQLC struct{ shop }

// NewSQLC returns the products in the database of the fence.
func NewSQLC(c *client.Client, fence *sqlfence.Fence) SQLC {
	load := func(ctx context.Context, tx sqlfence.Conn, id int64) (int64, error) {
		return queries.New(tx).GetPrice(ctx, id)
	}
	return SQLC{newShop(c, fence, load)}
}

func (s SQLC) SetPrice(ctx context.Context, id, price int64) error {
	return s.prices.Update(ctx, id, s.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		return queries.New(tx).SetPrice(ctx, queries.SetPriceParams{ID: id, Price: price})
	}))
}

func (s SQLC) Add(ctx context.Context, price int64) (id int64, err error) {
	err = s.client.Update(ctx, nil, s.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		if id, err = queries.New(tx).AddProduct(ctx, price); err != nil {
			return err
		}
		return s.prices.Announce(ctx, id)
	}), client.OnlyAnnounced())
	return id, err
}
