package frameworks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"gorm.io/gorm"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// GORM are products with GORM.
type GORM struct {
	shop
	db *gorm.DB
}

// Product is a model of GORM.
type Product struct {
	ID    int64
	Price int64
}

func (Product) TableName() string { return "product" }

// AfterSave names the key of a product that is written as a struct with its id: by Create, Save, or Updates on such a model.
// It fails outside of an update. The hooks cannot name the keys of these calls, so the update around them must:
//
//   - a write by a condition, such as Model(&Product{}).Where(…).Update(…), and Delete(&Product{}, id),
//   - UpdateColumn, UpdateColumns, Table, Exec, Create from a map, and a session with SkipHooks,
//   - the removal of an association, and whatever a cascade or a trigger changes.
//
// With client.OnlyAnnounced, such a write is refused if its transaction announces nothing else. With clause.Returning,
// use a slice as the model, and return the ids: the hooks then name all rows, also those of a write by a condition.
func (p Product) AfterSave(tx *gorm.DB) error {
	if p.ID == 0 { // the model stands for any rows
		return client.Announce(tx.Statement.Context)
	}
	return client.Announce(tx.Statement.Context, key(p.ID))
}

// AfterDelete does the same for Delete.
func (p Product) AfterDelete(tx *gorm.DB) error {
	return errors.Join(p.checkReturning(tx), p.AfterSave(tx))
}

// These hooks fail an update or a delete with RETURNING whose rows AfterSave would not all see.
func (p Product) BeforeUpdate(tx *gorm.DB) error { return p.checkReturning(tx) }
func (p Product) BeforeDelete(tx *gorm.DB) error { return p.checkReturning(tx) }
func (p Product) AfterUpdate(tx *gorm.DB) error  { return p.checkReturning(tx) }

// checkReturning finds a model without an id. Before the write, that is a struct, which gets only the first of the rows. After
// it, the statement has not returned the id.
func (p Product) checkReturning(tx *gorm.DB) error {
	if _, isReturning := tx.Statement.Clauses["RETURNING"]; isReturning && p.ID == 0 {
		return errReturning
	}
	return nil
}

var errReturning = errors.New("cannot announce all rows of this RETURNING: return their ids into an empty slice of products")

// key is what Key of the cache "product" returns. A hook has no access to the cache.
func key(id int64) string { return fmt.Sprint("product:", id) }

// on returns GORM on the connection of a loader or a write function.
func on(ctx context.Context, db *gorm.DB, conn gorm.ConnPool) *gorm.DB {
	tx := db.WithContext(ctx)
	tx.Statement.ConnPool = conn
	return tx
}

// NewGORM returns the products in the database of the fence.
func NewGORM(c *client.Client, fence *sqlfence.Fence, db *gorm.DB) GORM {
	load := func(ctx context.Context, conn sqlfence.Conn, id int64) (int64, error) {
		var p Product
		err := on(ctx, db, conn).First(&p, id).Error
		if errors.Is(err, gorm.ErrRecordNotFound) {
			err = sql.ErrNoRows
		}
		return p.Price, err
	}
	return GORM{newShop(c, fence, load), db}
}

func (g GORM) SetPrice(ctx context.Context, id, price int64) error {
	return g.prices.Update(ctx, id, g.fence.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
		return g.db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
			return check(tx.Statement.ConnPool, func() error { return tx.Save(&Product{ID: id, Price: price}).Error })
		})
	}))
}

func (g GORM) Add(ctx context.Context, price int64) (int64, error) {
	p := Product{Price: price}
	err := g.client.Update(ctx, nil, g.fence.Write(func(ctx context.Context, conn sqlfence.Conn) error {
		p.ID = 0 // of an earlier attempt
		return on(ctx, g.db, conn).Create(&p).Error
	}), client.OnlyAnnounced())
	return p.ID, err
}
