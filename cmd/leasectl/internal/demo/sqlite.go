package demo

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/leasecache/leasecache/client/sqlfence"
	_ "modernc.org/sqlite" // the driver "sqlite", in pure Go
)

// openSQLite creates a database in a temporary directory. In WAL mode readers do not wait for the writer. Writers share one
// connection, so they queue in Go instead of polling SQLite's lock.
func openSQLite(ctx context.Context, o Options, made *removals) (*productDB, error) {
	dir, err := made.tempDir(o.tempDir)
	if err != nil {
		return nil, err
	}
	dsn := url.URL{Scheme: "file", Path: filepath.Join(dir, "demo.db"),
		RawQuery: "_pragma=busy_timeout(10000)&_pragma=journal_mode(WAL)&_pragma=synchronous(NORMAL)&_txlock=immediate"}
	write, err := sql.Open("sqlite", dsn.String())
	if err != nil {
		return nil, fmt.Errorf("open SQLite: %w", err)
	}
	read, err := sql.Open("sqlite", dsn.String())
	if err != nil {
		return nil, fmt.Errorf("open SQLite: %w", err)
	}
	d := &productDB{
		write: made.pool(write, 1), read: made.pool(read, min(o.Readers, 8)), // SQLite gains nothing from more connections than processors
		fence:      sqlfence.SQLite(write, sqlfence.Options{}),
		fenceCosts: 1, // a SELECT; BEGIN IMMEDIATE is the lock
	}
	var version string
	if err := write.QueryRowContext(ctx, `SELECT sqlite_version()`).Scan(&version); err != nil {
		return nil, fmt.Errorf("open SQLite: %w", err)
	}
	d.name = "SQLite " + version + " in this process"
	return d, nil
}

// tempDir creates a directory that is removed with its content.
func (r *removals) tempDir(parent string) (string, error) {
	dir, err := os.MkdirTemp(parent, "leasectl-demo-")
	if err != nil {
		return "", fmt.Errorf("create a temporary directory: %w", err)
	}
	r.add(func(context.Context) error { return os.RemoveAll(dir) })
	return dir, nil
}

// pool keeps a limited number of connections open, until they are closed by the removals.
func (r *removals) pool(db *sql.DB, conns int) *sql.DB {
	db.SetMaxOpenConns(conns)
	db.SetMaxIdleConns(conns)
	r.add(func(context.Context) error { return db.Close() })
	return db
}
