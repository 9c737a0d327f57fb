package sqlfence

import (
	"context"
	"fmt"
)

// History returns the sign of the database's history: a number that changes when the primary may have lost commits, as in a
// failover, a crash or a restore. A client with this fence asks each second, and sends the sign with its reads. The nodes then serve
// no value that was loaded under an earlier one.
//
// The sign is 0 for SQLite, and if the server does not tell. An error means that it is unknown at present.
func (f *Fence) History(ctx context.Context) (sign uint64, _ error) {
	sign, err := f.d.sign(ctx)
	if err != nil {
		return 0, fmt.Errorf("sqlfence: history: %w", err)
	}
	return sign, nil
}

func (p *postgres) sign(ctx context.Context) (uint64, error) { return p.history.Sign(ctx) }

func (*sqlite) sign(context.Context) (uint64, error) { return 0, nil }
