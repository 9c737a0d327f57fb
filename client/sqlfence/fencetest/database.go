// Package fencetest is the conformance suite for fences: the rules that a database, its driver and
// the adapter that keeps the fence in it must follow together. The adapters of package sqlfence run
// it against real databases. Run it also for your own adapter, or with another driver.
//
// The tests are named after the failure schedules; `make schedules` lists them.
package fencetest

import (
	"context"
	"database/sql"
	"testing"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// Fence is an adapter under test. Its transactions take SQL as text.
type Fence interface {
	client.Fencer
	Install(ctx context.Context, cluster string, shards uint32) error
	InTx(ctx context.Context, in client.Intents, fn func(tx Tx) error) error
	Read(ctx context.Context, fn func(tx Tx) error) error
	// Leak takes a connection from the pool, runs the statements on it, ignores their errors, and
	// returns the connection as it is.
	Leak(ctx context.Context, statements ...string) error
}

// Tx is a transaction. The tests of open rows need another method: Leave(ctx context.Context, query string) error
// reads the first row of a query, and leaves the rows open.
type Tx interface {
	Exec(ctx context.Context, query string) error
	Int(ctx context.Context, query string) (int64, error)
}

// Database is an empty database for one test, with the SQL that differs between databases.
type Database struct {
	// Admin connects to it without the fences under test.
	Admin *sql.DB
	// Open returns a fence with its own connections, which t.Cleanup closes.
	Open func(t *testing.T, o Opening) Fence
	// Levels are its isolation levels besides the default.
	Levels []sql.IsolationLevel
	// Addr is the server's address, or empty for a database without a server.
	Addr string
	// Session is the SELECT that returns the number of the session. Kill is the statement that ends
	// a session, with %d for its number. Both are empty without a server.
	Session, Kill string
	// Timeout is the statement that makes the database cancel later statements of the transaction
	// after 0.1 s. Slow is a statement that takes longer.
	Timeout, Slow string
	// Long is a query of an integer that takes a second or more if it is not cancelled.
	Long string
	// Replica returns the address of a replica of the server. It has everything that is committed now, and
	// gets nothing more until the test ends. It is nil if there is no replica.
	Replica func(t *testing.T) (addr string)
	// Begin are the statements that open a transaction which takes its snapshot with its first read.
	Begin []string
}

// Opening has the options for Database.Open.
type Opening struct {
	Options sqlfence.Options
	Conns   int    // the maximum number of connections; 0 means no limit
	Addr    string // a proxy's address to use instead of the database's own, or empty
}

// SQL returns the fence of a database/sql driver as a Fence of this package.
func SQL(db *sql.DB, f *sqlfence.Fence) Fence { return &sqlFence{f: f, db: db} }

type sqlFence struct {
	f  *sqlfence.Fence
	db *sql.DB
}

func (f *sqlFence) Install(ctx context.Context, cluster string, shards uint32) error {
	return f.f.Install(ctx, cluster, shards)
}

func (f *sqlFence) Installed(ctx context.Context, cluster string, shards uint32) error {
	return f.f.Installed(ctx, cluster, shards)
}

func (f *sqlFence) Retire(ctx context.Context, cluster string) error { return f.f.Retire(ctx, cluster) }

func (f *sqlFence) Fence(ctx context.Context, cluster string, shard uint32, token uint64) error {
	return f.f.Fence(ctx, cluster, shard, token)
}

func (f *sqlFence) InTx(ctx context.Context, in client.Intents, fn func(Tx) error) error {
	return f.f.InTx(ctx, in, func(tx sqlfence.Tx) error { return fn(sqlTx{tx}) })
}

func (f *sqlFence) Read(ctx context.Context, fn func(Tx) error) error {
	return f.f.Read(ctx, func(tx sqlfence.Tx) error { return fn(sqlTx{tx}) })
}

func (f *sqlFence) Leak(ctx context.Context, statements ...string) error {
	conn, err := f.db.Conn(ctx)
	if err != nil {
		return err
	}
	for _, q := range statements {
		_, _ = conn.ExecContext(ctx, q)
	}
	return conn.Close()
}

type sqlTx struct{ tx sqlfence.Tx }

func (t sqlTx) Exec(ctx context.Context, query string) error {
	_, err := t.tx.ExecContext(ctx, query)
	return err
}

func (t sqlTx) Leave(ctx context.Context, query string) error {
	rows, err := t.tx.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	rows.Next()
	return rows.Err()
}

func (t sqlTx) Int(ctx context.Context, query string) (n int64, err error) {
	err = t.tx.QueryRowContext(ctx, query).Scan(&n)
	return n, err
}

// Postgres describes a PostgreSQL database at addr.
func Postgres(addr string, admin *sql.DB, open func(*testing.T, Opening) Fence) *Database {
	return &Database{
		Admin: admin, Open: open, Addr: addr,
		Levels:  []sql.IsolationLevel{sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable},
		Session: "SELECT pg_backend_pid()", Kill: "SELECT pg_terminate_backend(%d)",
		Timeout: "SET LOCAL statement_timeout = 100", Slow: "SELECT pg_sleep(10)",
		Long:  "SELECT 1 FROM pg_sleep(1)",
		Begin: []string{"BEGIN ISOLATION LEVEL REPEATABLE READ"},
	}
}

// MariaDB describes a MariaDB database at addr.
func MariaDB(addr string, admin *sql.DB, open func(*testing.T, Opening) Fence) *Database {
	return &Database{
		Admin: admin, Open: open, Addr: addr,
		Levels:  []sql.IsolationLevel{sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable},
		Session: "SELECT CONNECTION_ID()", Kill: "KILL %d",
		Timeout: "SELECT 1", Slow: "SET STATEMENT max_statement_time = 0.1 FOR UPDATE things SET n = n + SLEEP(10)",
		Long:  "SELECT SLEEP(1)",
		Begin: []string{"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", "START TRANSACTION"},
	}
}
