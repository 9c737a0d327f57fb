package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// connTx is a transaction whose BEGIN, COMMIT and ROLLBACK are sent as statements on one
// connection. With a sql.Tx, COMMIT has no timeout, not every driver can send the right
// BEGIN, and statements go on after the server has ended the transaction.
//
// INVARIANT: nothing is sent outside the transaction. Some errors roll back all of it, and some
// statements commit it. What follows would be committed statement by statement, without the fence.
// So after each statement that may have ended the transaction, connTx asks the database before it
// sends the next one.
type connTx struct {
	connQueries
	db      txRules
	open    bool          // BEGIN has succeeded, and neither COMMIT nor ROLLBACK has
	discard bool          // the connection must not be reused
	restore string        // a statement that restores the session's settings
	turn    chan struct{} // if not nil, holds a token until release
	// migrated means that a statement has failed with myTableChanged, whatever the program has made of that.
	migrated atomic.Bool

	mu    sync.Mutex // guards the fields below
	risk  risk       // what the statements since the last question may have done
	cause error      // the error of such a statement
	ended error      // why the transaction is over
	// committed means that the transaction may have been committed before its end.
	committed bool
}

func newConnTx(conn *sql.Conn, db txRules) *connTx {
	t := &connTx{connQueries: connQueries{conn: conn}, db: db}
	t.rules = t
	return t
}

// risk is what a statement may have done to its transaction, besides what it was sent for.
type risk int

const (
	none risk = iota
	mayRollBack
	mayCommit
)

// txRules are the differences between databases.
type txRules interface {
	// keepsOpen reports whether the transaction is certainly open after this error of a statement.
	keepsOpen(err error) bool
	// failsLate reports whether an error that ends the transaction may arrive only with the rows of the query.
	failsLate(query string) bool
	// nests reports whether a statement may be sent while the rows of a query are open.
	nests() bool
	// isOpen returns nil if a transaction is open, errEnded if none is, or another error.
	isOpen(ctx context.Context, tx ExecQuerier) error
	// conflict reports whether the error means a conflict with another transaction that is over after a
	// rollback. ended is true if the database has rolled back by itself.
	conflict(err error, ended bool) bool
}

var errEnded = errors.New("sqlfence: the transaction ended before COMMIT, because of a statement that commits implicitly, such as DDL, or an ignored error")

// before returns an error if the statement must not be sent.
func (t *connTx) before(ctx context.Context, query string, rows bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if !t.db.nests() {
		if err := t.rows.none(); err != nil {
			return err
		}
	}
	if err := t.verify(ctx); err != nil {
		return fmt.Errorf("sqlfence: an earlier statement ended the transaction: %w", err)
	}
	switch {
	case !readsOrWritesRows(query):
		// The savepoint ends with the transaction, even if the statement begins another one.
		if _, err := t.conn.ExecContext(ctx, "SAVEPOINT "+mark); err != nil {
			t.risk, t.cause = mayRollBack, err
			return err
		}
		t.risk = mayCommit
	case rows && t.db.failsLate(query):
		t.risk = mayRollBack
	}
	return nil
}

const mark = "leasecache_mark"

// after records the error of a statement.
func (t *connTx) after(err error) error {
	if myNumber(err) == myTableChanged {
		t.migrated.Store(true)
	}
	if err != nil && !t.db.keepsOpen(err) {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.ended == nil {
			t.risk, t.cause = max(t.risk, mayRollBack), err
		}
	}
	return err
}

// verify returns an error if the transaction is over. It asks the database only if there is a risk.
func (t *connTx) verify(ctx context.Context) error {
	if t.ended != nil || t.risk == none {
		return t.ended
	}
	return t.ask(ctx)
}

// ask is verify with a question in any case.
func (t *connTx) ask(ctx context.Context) error {
	if t.ended != nil {
		return t.ended
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	var err error
	if t.risk == mayCommit {
		if _, err = t.conn.ExecContext(ctx, "RELEASE SAVEPOINT "+mark); err != nil {
			err = fmt.Errorf("%w: %w", errEnded, err)
		}
	} else {
		err = t.db.isOpen(ctx, t.conn)
	}
	if err == nil {
		t.risk, t.cause = none, nil
		return nil
	}
	// If no statement explains the end, it may have been a commit.
	t.committed = t.risk == mayCommit || t.risk == none && errors.Is(err, errEnded)
	if t.cause != nil {
		err = fmt.Errorf("%w: %w", t.cause, err)
	}
	t.ended, t.open, t.discard = err, false, true
	return err
}

// settle decides the outcome of a transaction. It returns nil if the transaction is to be committed after fn has returned err. Its
// error is marked by client.RolledBack unless a part of the transaction may have been committed.
func (t *connTx) settle(ctx context.Context, err error) error {
	t.closeOpen()
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		err = ctx.Err()
	}
	if err == nil {
		if err = t.ask(ctx); err == nil || t.committed {
			return err
		}
		return marked(err, t.db.conflict(t.cause, true))
	}
	if _ = t.verify(ctx); t.committed {
		// Two errors, because a mark on fn's error must not count.
		return fmt.Errorf("%w: %w", t.ended, err)
	}
	return marked(err, t.db.conflict(err, t.ended != nil))
}

// outcome returns the error of InTx for the error of COMMIT.
func (t *connTx) outcome(err error, rolledBack func(error) bool) error {
	out := rules.Commit(err, rolledBack)
	if client.IsRolledBack(out) {
		return marked(out, t.db.conflict(err, true))
	}
	return out
}

// marked returns the error of a transaction that was rolled back.
func marked(err error, conflict bool) error {
	if conflict {
		return client.Conflict(err)
	}
	return client.RolledBack(err)
}

// endTimeout limits each statement that ends a transaction, or asks for its state.
const endTimeout = 5 * time.Second

// commit sends COMMIT. It does not end with ctx, because a cancelled COMMIT has an unknown outcome.
func (t *connTx) commit(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	_, err := t.conn.ExecContext(ctx, "COMMIT")
	t.open = err != nil
	return err
}

// rollback sends ROLLBACK. It returns nil if the database has accepted the ROLLBACK.
func (t *connTx) rollback() error {
	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	_, err := t.conn.ExecContext(ctx, "ROLLBACK")
	t.open = err != nil
	return err
}

// release returns the connection to the pool. If a transaction may still be open on it, the
// connection is closed instead, which rolls back: otherwise the statements of its next user
// would become part of that transaction.
func (t *connTx) release() {
	t.closeOpen()
	if t.open && !t.discard {
		t.discard = t.rollback() != nil
	}
	if t.restore != "" && !t.discard {
		ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
		defer cancel()
		_, err := t.conn.ExecContext(ctx, t.restore)
		t.discard = err != nil
	}
	if t.discard {
		_ = t.conn.Raw(func(any) error { return driver.ErrBadConn })
	}
	_ = t.conn.Close() // an error means that the connection is already lost
	if t.turn != nil {
		<-t.turn
	}
}
