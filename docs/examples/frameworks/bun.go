package frameworks

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// Bun are products with bun.
type Bun struct {
	shop
	db *bun.DB
}

type bunProduct struct {
	bun.BaseModel `bun:"table:product"`

	ID    int64 `bun:"id,pk,autoincrement"`
	Price int64 `bun:"price"`
}

// NewBun returns the products in the database of the fence.
func NewBun(c *client.Client, fence *sqlfence.Fence, db *bun.DB) Bun {
	load := func(ctx context.Context, tx sqlfence.Conn, id int64) (int64, error) {
		p := bunProduct{ID: id}
		err := db.NewSelect().Conn(tx).Model(&p).WherePK().Scan(ctx)
		return p.Price, err
	}
	return Bun{newShop(c, fence, load), db}
}

func (b Bun) SetPrice(ctx context.Context, id, price int64) error {
	return b.prices.Update(ctx, id, b.fence.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
		return b.db.RunInTx(ctx, nil, func(ctx context.Context, tx bun.Tx) error {
			return check(tx, func() error {
				_, err := tx.NewUpdate().Model(&bunProduct{ID: id, Price: price}).WherePK().Exec(ctx)
				return err
			})
		})
	}))
}

func (b Bun) Add(ctx context.Context, price int64) (int64, error) {
	p := bunProduct{Price: price}
	err := b.client.Update(ctx, nil, sqlfence.WriteTx(b.fence, b.db.BeginTx, func(ctx context.Context, tx bun.Tx) error {
		p.ID = 0 // of an earlier attempt
		if _, err := tx.NewInsert().Model(&p).Exec(ctx); err != nil {
			return err
		}
		return b.prices.Announce(ctx, p.ID)
	}), client.OnlyAnnounced())
	return p.ID, err
}
