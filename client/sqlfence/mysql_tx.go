package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// How a transaction starts. A recoverer takes no snapshot: with MariaDB's snapshot isolation, it could not change a row
// that another one has raised since. It is READ WRITE, because readers raise the fence also while transaction_read_only stops
// the writers.
//
// A loader's first read takes its snapshot, after it has locked its tables. WITH CONSISTENT SNAPSHOT would be too early:
//
//	1: a migration locks the table. 2: the snapshot is taken. 3: the migration completes its copy, and swaps the two.
//	4: the loader reads the incomplete copy.
const (
	myStart    = "START TRANSACTION READ WRITE"
	mySnapshot = "START TRANSACTION"
)

// begin starts the transaction of a writer, which keeps the session's access mode.
func (m *mysql) begin(ctx context.Context, level sql.IsolationLevel) (*connTx, error) {
	set := "ROLLBACK"
	if level != sql.LevelDefault {
		set = "SET TRANSACTION ISOLATION LEVEL " + myLevel(level)
	}
	return m.connect(ctx, func(t *connTx) error { return t.start(ctx, set, "START TRANSACTION") })
}

// beginOnPrimary starts a transaction, or returns ErrReplica.
func (m *mysql) beginOnPrimary(ctx context.Context, start string) (*connTx, error) {
	return m.connect(ctx, func(t *connTx) error { return t.startOnPrimary(ctx, start) })
}

// connect gets a connection from the pool, and calls start with it.
func (m *mysql) connect(ctx context.Context, start func(t *connTx) error) (*connTx, error) {
	conn, err := m.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	t := newConnTx(conn, m)
	if err := start(t); err != nil {
		t.release()
		return nil, err
	}
	return t, nil
}

// start starts a transaction. START TRANSACTION would commit one that was left open on the connection, so set comes first: a
// ROLLBACK, or a SET TRANSACTION, which fails in that case.
func (t *connTx) start(ctx context.Context, set, start string) error {
	t.discard = true // closes the connection after an error, which rolls back
	for _, q := range []string{set, start} {
		if _, err := t.conn.ExecContext(ctx, q); err != nil {
			if myNumber(err) == myInTransaction {
				return fmt.Errorf("closed a connection of the pool, because a transaction was left open on it: %w", err)
			}
			return err
		}
	}
	t.open, t.discard = true, false
	return nil
}

// startOnPrimary starts a transaction, or returns ErrReplica.
//
// Proxies that split reads from writes route by the text. Transactions that are declared READ ONLY go to a
// replica, and with some proxies all reads before the first write or locking read. FOR UPDATE, which locks
// nothing here, keeps the transaction on the primary. The server's own refusal of READ WRITE transactions would
// save this statement, but not all users get it, and not all services have it.
func (t *connTx) startOnPrimary(ctx context.Context, start string) error {
	if err := t.start(ctx, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", start); myNumber(err) == myReadOnly {
		return errMyReplica
	} else if err != nil {
		return err
	}
	var server, engine string // numbers or words, depending on the version
	if err := t.conn.QueryRowContext(ctx, "SELECT @@read_only, @@innodb_read_only FOR UPDATE").Scan(&server, &engine); err != nil {
		return err
	}
	if !isOff(server) || !isOff(engine) {
		t.discard = true // the next connection may lead to the primary
		return errMyReplica
	}
	return nil
}

var errMyReplica = fmt.Errorf("%w: it is read-only; connect to the primary", ErrReplica)

func myLevel(l sql.IsolationLevel) string {
	switch l {
	case sql.LevelReadUncommitted:
		return "READ UNCOMMITTED"
	case sql.LevelReadCommitted:
		return "READ COMMITTED"
	case sql.LevelSerializable, sql.LevelLinearizable:
		return "SERIALIZABLE"
	default: // snapshot, and the levels in between
		return "REPEATABLE READ"
	}
}

func (m *mysql) isOpen(ctx context.Context, tx ExecQuerier) error {
	_, err := tx.ExecContext(ctx, "SET TRANSACTION READ WRITE")
	switch {
	case err == nil:
		return errEnded
	case myNumber(err) == myInTransaction:
		return nil
	default:
		return fmt.Errorf("sqlfence: before COMMIT: %w", err)
	}
}

// lockTimeout sets the server's lock wait timeout until release.
func (t *connTx) lockTimeout(ctx context.Context, d time.Duration) error {
	var was int64
	if err := t.conn.QueryRowContext(ctx, "SELECT @@SESSION.innodb_lock_wait_timeout").Scan(&was); err != nil {
		return err
	}
	const set = "SET SESSION innodb_lock_wait_timeout = "
	t.restore = set + strconv.FormatInt(was, 10)
	_, err := t.conn.ExecContext(ctx, set+strconv.FormatInt(int64((d+time.Second-1)/time.Second), 10))
	return err
}

// keepsOpen reports whether the transaction is still open after an error. It is after errors of the data (SQLSTATE 21 to 23), of the
// statement's text (42) and of the application's procedures (45).
func (m *mysql) keepsOpen(err error) bool {
	number, state := myError(err)
	if len(state) != 5 || number == myNoSavepoint {
		return false
	}
	switch state[:2] {
	case "21", "22", "23", "42", "45":
		return true
	}
	return false
}

// failsLate reports whether a query may fail after its reply has begun, as one may that waits for a lock.
func (m *mysql) failsLate(query string) bool {
	if m.o.Isolation >= sql.LevelSerializable {
		return true // every read takes locks
	}
	q := strings.ToUpper(withoutComments(query))
	return !strings.HasPrefix(q, "SELECT") && !strings.HasPrefix(q, "SHOW") || strings.Contains(q, "FOR UPDATE") || strings.Contains(q, "SHARE")
}

func (m *mysql) nests() bool { return false }

// conflict: after a lock timeout, the transaction goes on, unless innodb_rollback_on_timeout is set.
func (m *mysql) conflict(err error, ended bool) bool {
	switch myNumber(err) {
	case myDeadlock, myChanged, myRolledBack:
		return true
	case myLockTimeout:
		return ended
	}
	return false
}

// myError returns the number and the SQLSTATE of a driver's error. They are read by reflection, because the
// driver has them in fields and is not imported here.
func myError(err error) (number int, state string) {
	for ; err != nil; err = errors.Unwrap(err) {
		v := reflect.ValueOf(err)
		if v.Kind() != reflect.Pointer || v.IsNil() || v.Elem().Kind() != reflect.Struct {
			continue
		}
		n, s := v.Elem().FieldByName("Number"), v.Elem().FieldByName("SQLState")
		if !n.IsValid() || n.Kind() != reflect.Uint16 || !s.IsValid() || s.Kind() != reflect.Array || s.Type().Elem().Kind() != reflect.Uint8 {
			continue
		}
		b := make([]byte, s.Len())
		reflect.Copy(reflect.ValueOf(b), s)
		return int(n.Uint()), string(b)
	}
	return 0, ""
}

func myNumber(err error) int {
	n, _ := myError(err)
	return n
}

func myState(err error) string {
	_, state := myError(err)
	return state
}
