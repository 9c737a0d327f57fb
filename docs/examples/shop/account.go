package shop

import (
	"context"

	"github.com/leasecache/leasecache/client/sqlfence"
)

// Account is the money that a customer can spend.
type Account struct {
	Customer int64 `json:"customer"`
	Cents    int64 `json:"cents"`
	Version  int64 `json:"version"`
}

// Deposit is money that a customer pays in.
type Deposit struct {
	Customer int64
	ID       string // chosen by the customer's program, a new one for each intended deposit
	Cents    int64
}

// Balance returns a customer's account, or cache.ErrNotFound before the first deposit.
func (s *Shop) Balance(ctx context.Context, customer int64) (Account, error) {
	return s.accounts.Get(ctx, customer)
}

const selectAccount = `SELECT customer, cents, version FROM account WHERE customer = $1`

// TopUp adds a deposit to the customer's account, and opens the account if necessary.
// After an error, the deposit may have been added or not. Send it again with the same
// id: it is added once.
func (s *Shop) TopUp(ctx context.Context, d Deposit) error {
	return s.accounts.Update(ctx, d.Customer, s.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		result, err := tx.ExecContext(ctx, `INSERT INTO deposit (customer, id, cents) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`,
			d.Customer, d.ID, d.Cents)
		if err != nil {
			return err
		}
		if rows, err := result.RowsAffected(); err != nil || rows == 0 {
			return err // an earlier attempt has added it
		}
		_, err = tx.ExecContext(ctx, `INSERT INTO account (customer, cents, version) VALUES ($1, $2, 1)
			ON CONFLICT (customer) DO UPDATE SET cents = account.cents + excluded.cents, version = account.version + 1`,
			d.Customer, d.Cents)
		return err
	}))
}
