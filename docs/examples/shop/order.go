package shop

import (
	"context"
	"database/sql"
	"errors"

	"github.com/leasecache/leasecache/client/sqlfence"
)

// Order is what a customer buys.
type Order struct {
	Customer int64
	ID       string // chosen by the customer's program, a new one for each intended order
	Product  int64
	Pieces   int64
	Cents    int64 // the price of all pieces; set by Buy
}

// Reasons why an order was not placed. Nothing was changed.
var (
	ErrSoldOut = errors.New("shop: not enough in stock")
	ErrNoMoney = errors.New("shop: not enough money in the account")
)

// Buy places an order: it takes the pieces from the stock and their price from the
// customer's account, or changes nothing. It returns the order as placed. The caller
// must check that the order has at least one piece.
//
// After ErrSoldOut, ErrNoMoney and cache.ErrNotFound the order was not placed. After any
// other error the outcome is unknown, for example because the reply to COMMIT was lost.
// Send the order again with the same id until the outcome is known: it is placed once.
func (s *Shop) Buy(ctx context.Context, o Order) (Order, error) {
	p, err := s.Product(ctx, o.Product)
	if err != nil {
		return o, err
	}
	placed := o
	write := s.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		// Insert the order before any check of stock and money:
		//
		//	1: a customer buys the last piece; the connection breaks while COMMIT is on its way
		//	2: the customer retries. This INSERT waits until the first attempt commits or rolls back
		//	3: it has committed, so the order is placed: the reply must not be ErrSoldOut
		err := tx.QueryRowContext(ctx, `INSERT INTO orders (customer, id, product, pieces, cents)
			SELECT $1, $2, id, $4, cents * $4 FROM product WHERE id = $3 ON CONFLICT DO NOTHING RETURNING cents`,
			o.Customer, o.ID, o.Product, o.Pieces).Scan(&placed.Cents)
		if errors.Is(err, sql.ErrNoRows) {
			return tx.QueryRowContext(ctx, `SELECT product, pieces, cents FROM orders WHERE customer = $1 AND id = $2`,
				o.Customer, o.ID).Scan(&placed.Product, &placed.Pieces, &placed.Cents)
		}
		if err != nil {
			return err
		}
		if err := exec(ctx, tx, ErrSoldOut, `UPDATE product SET stock = stock - $2, version = version + 1
			WHERE id = $1 AND stock >= $2`, o.Product, o.Pieces); err != nil {
			return err
		}
		return exec(ctx, tx, ErrNoMoney, `UPDATE account SET cents = cents - $2, version = version + 1
			WHERE customer = $1 AND cents >= $2`, o.Customer, placed.Cents)
	})
	err = s.products.Update(ctx, o.Product, write, s.categories.Also(p.Category), s.accounts.Also(o.Customer))
	return placed, err
}
