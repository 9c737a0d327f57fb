package shop

import (
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/client/store"
)

// Cart has the pieces of each product that a customer has chosen. It exists only in the cache,
// so AddToCart fails until you have run `leasectl durable add cart:`.
type Cart map[int64]int64

// cartLife counts from the last use of a cart.
const cartLife = 24 * time.Hour

// MayLoseCarts lets carts be stored without durable keys, for a trial. Call it before the first request.
func (s *Shop) MayLoseCarts() { s.carts = s.carts.MayLose() }

// Cart returns an empty cart if the customer has none. While the cache is unreachable it
// returns an error, so that the page does not show a full cart as empty.
func (s *Shop) Cart(ctx context.Context, customer int64) (Cart, error) {
	cart, err := s.carts.Get(ctx, customer)
	if errors.Is(err, store.ErrNotFound) {
		return Cart{}, nil
	}
	return cart, err
}

// AddToCart loses no piece, even if the customer adds from two browsers at once. After
// store.ErrOutcomeUnknown, show the cart instead of adding again.
func (s *Shop) AddToCart(ctx context.Context, customer, product int64) (Cart, error) {
	if _, err := s.Product(ctx, product); err != nil {
		return nil, err
	}
	return s.carts.Change(ctx, customer, func(cart *Cart) error {
		if *cart == nil {
			*cart = Cart{}
		}
		(*cart)[product]++
		return nil
	})
}
