package connector

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/payback"
)

// borrowed is a connection of the program as a track.Conn. It counts the statements that only the cache needs.
type borrowed struct {
	Backend
	payback *payback.Ledger
}

func (c *Conn) borrowed() borrowed { return borrowed{c.backend, c.connector.hooks.Payback} }

func (b borrowed) Exec(ctx context.Context, text string) error {
	b.payback.Statement()
	return b.Backend.Exec(ctx, text)
}

func (b borrowed) Count(ctx context.Context, text string) (int64, error) {
	b.payback.Statement()
	return b.Backend.Count(ctx, text)
}

func (b borrowed) Query(ctx context.Context, text string, args, into []any, each func()) error {
	b.payback.Statement()
	return b.Backend.Query(ctx, text, args, into, each)
}

// cleanupTimeout limits a statement for which no caller has given a context.
const cleanupTimeout = time.Second

// Discard ends the transaction on a borrowed connection. It leaves the program its connection if it can.
func (b borrowed) Discard() {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	if b.Exec(ctx, "ROLLBACK") != nil {
		b.Backend.Discard()
	}
}

func (borrowed) Lost(error) bool { return false } // a load cannot take another connection
func (borrowed) Release()        {}
