package sqlfence

import (
	"context"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// runTx begins a transaction, runs fn, and commits. fn fails if ctx has ended, and marks its errors, because not all of
// them mean a rollback. See the package comment for the contexts.
func runTx[T Transaction](ctx context.Context, o Options, begin func(context.Context) (T, error), rolledBack func(error) bool, fn func(T) error) error {
	tctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // ends only when COMMIT takes too long
	defer cancel()
	tx, err := beginWithin(ctx, tctx, cancel, begin)
	if err != nil {
		return beginError(err)
	}
	done := false
	defer func() {
		if !done {
			_ = tx.Rollback() // COMMIT was not sent, so the transaction is not committed even after an error
		}
	}()
	if err := fn(tx); err != nil {
		return err
	}
	done = true
	stop := time.AfterFunc(o.CommitTimeout, cancel)
	err = tx.Commit()
	if !stop.Stop() {
		err = pgsql.GivenUp(err, context.DeadlineExceeded)
	}
	return rules.Commit(err, rolledBack)
}

func beginError(err error) error {
	return client.RolledBack(fmt.Errorf("sqlfence: begin: %w", pgsql.ExplainReplica(err)))
}

// beginWithin begins a transaction that ends with tctx, but waits for a connection no longer than ctx.
func beginWithin[T Transaction](ctx, tctx context.Context, cancel context.CancelFunc, begin func(context.Context) (T, error)) (tx T, err error) {
	stop := context.AfterFunc(ctx, cancel)
	tx, err = begin(tctx)
	if stop() {
		return tx, err
	}
	if err == nil { // ctx ended, and cancels tctx
		_ = tx.Rollback()
	}
	return tx, ctx.Err()
}
