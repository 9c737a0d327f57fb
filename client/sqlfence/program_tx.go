package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// ExecQuerier has the methods of a transaction that the fence needs. A sql.Tx has them, and so have the transactions of
// sqlx and bun, GORM's ConnPool, and ent's Tx with the feature sql/execquery.
type ExecQuerier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// Transaction is a transaction that the program has begun.
type Transaction interface {
	ExecQuerier
	Commit() error
	Rollback() error
}

// WriteTx returns a write function for Update that runs fn in a transaction of another package's type, and commits it. Use it with
// an ORM or another package on top of database/sql, such as sqlx, bun or ent. Otherwise use [Fence.Write].
//
// begin is the package's method that begins a transaction:
//
//	err := products.Update(ctx, id, sqlfence.WriteTx(fence, db.BeginTxx, func(ctx context.Context, tx *sqlx.Tx) error {
//		_, err := tx.NamedExecContext(ctx, "UPDATE product SET price = :price WHERE id = :id", product)
//		return err
//	}))
//
// With bun and ent, begin is BeginTx. A commit hook of ent must not return an error of another transaction.
//
// With MariaDB, MySQL and SQLite, fn must return the first error of a statement: the database may have rolled back, and
// would commit later statements one by one. Fence.Write prevents that.
func WriteTx[T Transaction](f *Fence, begin func(context.Context, *sql.TxOptions) (T, error), fn func(ctx context.Context, tx T) error) client.WriteFunc {
	return f.writeFunc(func(ctx context.Context, in client.Intents) error {
		begin := func(ctx context.Context) (T, error) { return begin(ctx, &sql.TxOptions{Isolation: f.o.Isolation}) }
		var used ExecQuerier
		var u undo
		err := runTx(ctx, *f.o, begin, f.d.rolledBack, func(tx T) (err error) {
			used = bare(tx)
			u, err = f.within(ctx, in, used, false, func() error { return fn(ctx, tx) })
			return err
		})
		switch {
		case err == nil:
			err = hasEnded(ctx, used)
		case client.IsRolledBack(err):
			err = f.d.mark(err) // the error of COMMIT may be a conflict
		}
		return f.d.verdict(ctx, in, u, err)
	})
}

// Check checks the fence in a transaction that the program has begun, and then calls write. If it returns an error, the
// transaction must be rolled back; otherwise it must be committed next.
type Check func(tx ExecQuerier, write func() error) error

// WriteVia returns a write function for Update, for a transaction that an ORM or the middleware of a framework begins and commits
// itself. Otherwise use [Fence.Write], which can tell the outcome in more cases.
//
// fn calls check once, as the first statement of the outermost transaction:
//
//	err := products.Update(ctx, id, fence.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
//		return db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
//			return check(tx.Statement.ConnPool, func() error { return tx.Save(&product).Error })
//		})
//	}))
//
// fn may run again, so it must not serve an HTTP request, whose body can be read only once.
//
// fn returns when the transaction has ended. An error before COMMIT means a rollback, and an error of COMMIT an unknown
// outcome, even if the database says that it has rolled back: the error may come from elsewhere.
//
// The outcome is also unknown if the transaction turns out to be a part of another one, which is still open. PostgreSQL
// rejects the check in that case. With MariaDB, MySQL and SQLite, write must return the first error of a statement, as in
// WriteTx.
func (f *Fence) WriteVia(fn func(ctx context.Context, check Check) error) client.WriteFunc {
	return f.writeFunc(func(ctx context.Context, in client.Intents) error {
		b := &begun{f: f, in: in}
		err := fn(ctx, func(tx ExecQuerier, write func() error) error { return b.check(ctx, tx, write) })
		return b.outcome(ctx, err)
	})
}

// begun is a write whose transaction the program begins and ends.
type begun struct {
	f  *Fence
	in client.Intents
	tx ExecQuerier // the transaction that was left to be committed

	undo undo // the worst of the transactions that have failed
}

func (b *begun) check(ctx context.Context, tx ExecQuerier, write func() error) error {
	if _, ok := tx.(interface{ Commit() error }); !ok {
		return fmt.Errorf("sqlfence: %T is not a transaction, so it would release the locks of the fence at once", tx)
	}
	if b.tx != nil {
		// The program retries after an error of COMMIT. If the first transaction is committed late, nobody would know.
		b.in.MarkUnknown()
		return errors.New("sqlfence: the outcome of an earlier transaction under these intents is unknown; leave retries to client.Update")
	}
	tx = bare(tx)
	u, err := b.f.within(ctx, b.in, tx, true, write)
	if err == nil {
		b.tx = tx
		return nil
	}
	b.undo = max(b.undo, u)
	if !client.IsRolledBack(err) {
		b.in.MarkUnknown()
	}
	return err
}

// outcome returns the error of the write for what the program has returned.
func (b *begun) outcome(ctx context.Context, err error) error {
	unknown := b.in.OutcomeUnknown()
	switch {
	case err == nil && unknown:
		return errUnknown
	case err == nil && b.tx == nil:
		return errors.New("sqlfence: the write did not check the fence, or ignored the error of the check")
	case err == nil:
		return hasEnded(ctx, b.tx)
	case unknown || b.tx != nil:
		return fmt.Errorf("%w: %w", errUnknown, err) // two errors, because a mark on err must not count
	default:
		return b.f.d.verdict(ctx, b.in, b.undo, client.RolledBack(err))
	}
}

var errUnknown = errors.New("sqlfence: the outcome of the transaction is unknown")

// errEndedByWrite means that the write has committed or rolled back itself. Its error then proves no rollback:
//
//	1: W commits v1 itself, and then fails. 2: W reports a rollback. 3: its caller repeats the write, or the cache restores v0.
var errEndedByWrite = errors.New("sqlfence: the transaction ended before COMMIT")

// bare returns the sql.Tx inside a transaction of another package, if it has one in a field named Tx, as in GORM, sqlx, bun and
// ent. Such packages may log or prepare each statement, and GORM would keep those of the fence, which are never the same.
func bare(tx ExecQuerier) ExecQuerier {
	v := reflect.Indirect(reflect.ValueOf(tx))
	if _, ok := tx.(*sql.Tx); ok || v.Kind() != reflect.Struct {
		return tx
	}
	field, ok := v.Type().FieldByName("Tx")
	if !ok || !field.IsExported() || len(field.Index) != 1 {
		return tx
	}
	if inner, ok := v.FieldByIndex(field.Index).Interface().(ExecQuerier); ok {
		return bare(inner)
	}
	return tx
}

// hasEnded returns an error if the program has not committed the transaction, but only released a savepoint in it. After
// its end, a transaction rejects statements without sending them.
func hasEnded(ctx context.Context, tx ExecQuerier) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	if _, err := tx.ExecContext(ctx, "SELECT 1"); !errors.Is(err, sql.ErrTxDone) {
		return errors.New("sqlfence: the transaction is still open after the write, as a part of another one; call client.Update around the outermost transaction")
	}
	return nil
}

// within checks the fence in a transaction that the program has begun, and runs write. After nil, COMMIT may be sent. The
// error is marked by client.RolledBack unless a part of the transaction may have been committed. endsWithContext says that
// database/sql may roll the transaction back when ctx ends. The caller passes the undo to verdict when the transaction has ended.
func (f *Fence) within(ctx context.Context, in client.Intents, tx ExecQuerier, endsWithContext bool, write func() error) (undo, error) {
	if err := f.d.checkFirst(ctx, tx, in); err != nil {
		return undone, f.d.mark(err)
	}
	in.AcceptAnnounced() // again, if this is not the first transaction under the intents
	err := write()
	if err == nil {
		err = ctx.Err()
	}
	u := f.d.undoAfter(ctx, tx, err)
	ended := f.stillOpen(ctx, tx)
	if errors.Is(ended, errEnded) && !f.d.conflict(err, false) { // only an error of the database explains the end
		return u, errors.Join(ended, err) // a mark on err must not count
	}
	if err == nil {
		err = ended
	}
	if err == nil {
		err = rules.Announced(ctx, in, func(in client.Intents) error { return f.d.checkNow(ctx, tx, in) })
	}
	if err == nil {
		err = ctx.Err()
	}
	if err != nil && ended == nil {
		ended = f.d.openAfterError(ctx, tx)
		u = f.d.undoOfOpen(ctx, tx)
	}
	cancelled := endsWithContext && ctx.Err() != nil
	if errors.Is(ended, errEndedByWrite) || errors.Is(ended, sql.ErrTxDone) && !cancelled {
		return u, errors.Join(errEndedByWrite, err)
	}
	return u, f.d.mark(err)
}

func (f *Fence) stillOpen(ctx context.Context, tx ExecQuerier) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	return f.d.stillOpen(ctx, tx)
}
