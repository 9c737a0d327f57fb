package sqlfence

import (
	"context"

	"github.com/leasecache/leasecache/client"
)

// undo is what is known of a write's changes after its rollback. A higher value is worse.
type undo int

const (
	undone   undo = iota // none is left
	unproven             // the database could not be asked
	kept                 // some are left, in tables without transactions
)

// undoRules find out whether a rollback undoes all of a write.
type undoRules interface {
	// undoAfter is called with the error of the write, which may be nil, before any other statement. Its result counts if the
	// transaction has ended by then.
	undoAfter(ctx context.Context, tx ExecQuerier, err error) undo
	// undoOfOpen tells what the rollback of an open transaction will do. It may do it, and then leaves an empty one open.
	undoOfOpen(ctx context.Context, tx ExecQuerier) undo
	// verdict returns the error of a transaction, without the mark client.RolledBack if changes may be left. The
	// transaction must have released its connection.
	verdict(ctx context.Context, in client.Intents, u undo, err error) error
}

// transactional has the undoRules of a database in which all tables have transactions.
type transactional struct{}

func (transactional) undoAfter(context.Context, ExecQuerier, error) undo { return undone }

func (transactional) undoOfOpen(context.Context, ExecQuerier) undo { return undone }

func (transactional) verdict(_ context.Context, _ client.Intents, _ undo, err error) error {
	return err
}
