package frameworks

import (
	"context"
	"database/sql"

	"entgo.io/ent/dialect"
	entsql "entgo.io/ent/dialect/sql"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// Ent are products with ent's SQL driver, which the code that ent generates uses. With that code and the feature
// sql/execquery:
//
//	err := products.Update(ctx, id, sqlfence.WriteTx(fence, db.BeginTx, func(ctx context.Context, tx *ent.Tx) error {
//		return tx.Product.UpdateOneID(id).SetPrice(price).Exec(ctx)
//	}))
//
// A loader reads with ent.NewClient(ent.Driver(reader(tx))).
type Ent struct {
	shop
	db *entsql.Driver
}

func reader(tx sqlfence.Conn) *entsql.Driver {
	return entsql.NewDriver(dialect.Postgres, entsql.Conn{ExecQuerier: tx})
}

var build = entsql.Dialect(dialect.Postgres)

// NewEnt returns the products in the database of the fence.
func NewEnt(c *client.Client, fence *sqlfence.Fence, db *entsql.Driver) Ent {
	load := func(ctx context.Context, tx sqlfence.Conn, id int64) (int64, error) {
		query, args := build.Select("price").From(entsql.Table("product")).Where(entsql.EQ("id", id)).Query()
		var rows entsql.Rows
		if err := reader(tx).Query(ctx, query, args, &rows); err != nil {
			return 0, err
		}
		defer rows.Close()
		return entsql.ScanInt64(rows)
	}
	return Ent{newShop(c, fence, load), db}
}

// begin is the BeginTx of a generated client.
func (e Ent) begin(ctx context.Context, o *sql.TxOptions) (*entsql.Tx, error) {
	tx, err := e.db.BeginTx(ctx, o)
	if err != nil {
		return nil, err
	}
	return tx.(*entsql.Tx), nil
}

func (e Ent) SetPrice(ctx context.Context, id, price int64) error {
	return e.prices.Update(ctx, id, sqlfence.WriteTx(e.fence, e.begin, func(ctx context.Context, tx *entsql.Tx) error {
		query, args := build.Update("product").Set("price", price).Where(entsql.EQ("id", id)).Query()
		return tx.Exec(ctx, query, args, nil)
	}))
}

func (e Ent) Add(ctx context.Context, price int64) (id int64, err error) {
	err = e.client.Update(ctx, nil, sqlfence.WriteTx(e.fence, e.begin, func(ctx context.Context, tx *entsql.Tx) error {
		query, args := build.Insert("product").Columns("price").Values(price).Returning("id").Query()
		var rows entsql.Rows
		if err := tx.Query(ctx, query, args, &rows); err != nil {
			return err
		}
		defer rows.Close()
		if id, err = entsql.ScanInt64(rows); err != nil {
			return err
		}
		return e.prices.Announce(ctx, id)
	}), client.OnlyAnnounced())
	return id, err
}
