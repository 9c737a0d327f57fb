package shop

import (
	"context"
	"errors"

	"github.com/leasecache/leasecache/client/sqlfence"
)

// Product is what a page of the catalogue shows.
type Product struct {
	ID       int64  `json:"id"`
	Category string `json:"category"`
	Name     string `json:"name"`
	Cents    int64  `json:"cents"`
	Stock    int64  `json:"stock"`
	Version  int64  `json:"version"`
}

// ErrCategory means that Offer was asked to move a product to another category.
var ErrCategory = errors.New("shop: the product is in another category")

// Product returns one product, or cache.ErrNotFound.
func (s *Shop) Product(ctx context.Context, id int64) (Product, error) {
	return s.products.Get(ctx, id)
}

const selectProduct = `SELECT id, category, name, cents, stock, version FROM product WHERE id = $1`

// Category returns the products of a category, none if there is no such category. The
// list is derived from many rows: a writer that changes one of them names its key too.
func (s *Shop) Category(ctx context.Context, category string) ([]Product, error) {
	if category == "" {
		return nil, nil // a cache rejects an empty id, and no product has an empty category
	}
	return s.categories.Get(ctx, category)
}

const selectCategory = `SELECT id, category, name, cents, stock, version FROM product WHERE category = $1 ORDER BY id`

// Offer adds a product to the catalogue, or changes its name and price. Only a new
// product takes its stock from p. The category never changes, because Buy names the
// category's key before its transaction begins.
func (s *Shop) Offer(ctx context.Context, p Product) error {
	return s.products.Update(ctx, p.ID, s.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		return exec(ctx, tx, ErrCategory, `INSERT INTO product (id, category, name, cents, stock, version) VALUES ($1, $2, $3, $4, $5, 1)
			ON CONFLICT (id) DO UPDATE SET name = excluded.name, cents = excluded.cents, version = product.version + 1
			WHERE product.category = excluded.category`, p.ID, p.Category, p.Name, p.Cents, p.Stock)
	}), s.categories.Also(p.Category))
}
