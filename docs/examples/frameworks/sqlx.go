package frameworks

import (
	"context"

	"github.com/jmoiron/sqlx"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// SQLX are products with sqlx.
type SQLX struct {
	shop
	db *sqlx.DB
}

type row struct {
	ID    int64 `db:"id"`
	Price int64 `db:"price"`
}

// NewSQLX returns the products in the database of the fence.
func NewSQLX(c *client.Client, fence *sqlfence.Fence, db *sqlx.DB) SQLX {
	load := func(ctx context.Context, tx sqlfence.Conn, id int64) (int64, error) {
		stmt, err := sqlx.PreparexContext(ctx, tx, "SELECT id, price FROM product WHERE id = $1")
		if err != nil {
			return 0, err
		}
		var r row
		err = stmt.GetContext(ctx, &r, id)
		return r.Price, err
	}
	return SQLX{newShop(c, fence, load), db}
}

func (s SQLX) SetPrice(ctx context.Context, id, price int64) error {
	return s.prices.Update(ctx, id, sqlfence.WriteTx(s.fence, s.db.BeginTxx, func(ctx context.Context, tx *sqlx.Tx) error {
		_, err := tx.NamedExecContext(ctx, "UPDATE product SET price = :price WHERE id = :id", row{id, price})
		return err
	}))
}

func (s SQLX) Add(ctx context.Context, price int64) (id int64, err error) {
	err = s.client.Update(ctx, nil, sqlfence.WriteTx(s.fence, s.db.BeginTxx, func(ctx context.Context, tx *sqlx.Tx) error {
		if err := tx.GetContext(ctx, &id, "INSERT INTO product (price) VALUES ($1) RETURNING id", price); err != nil {
			return err
		}
		return s.prices.Announce(ctx, id)
	}), client.OnlyAnnounced())
	return id, err
}
