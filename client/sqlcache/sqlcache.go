package sqlcache

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// DB is a database whose tables a follower follows. It is safe for concurrent use. Create one, and share it.
type DB struct {
	client *client.Client
	hooks  hook.Client
	pool   *sql.DB

	last    atomic.Pointer[announcement] // nil if the last look has found none
	bound   atomic.Int64                 // of the last one that was found, as a time.Duration; 0 before that
	trouble atomic.Pointer[time.Time]    // see settling

	derivations *derivations
}

// Options are the options of Postgres. There are none so far.
type Options struct{}

// Postgres returns the database of a pool with the driver of pgx or lib/pq. The pool must lead to the primary, directly or through a pooler, and
// all its connections must have the same role, search_path and TimeZone. The role needs only to read. Postgres does not connect.
func Postgres(c *client.Client, pool *sql.DB, _ Options) *DB {
	db := &DB{client: c, pool: pool, derivations: newDerivations()}
	if c != nil {
		db.hooks = hook.Of(c)
	}
	return db
}

func (db *DB) check() error {
	if db == nil || db.client == nil || db.pool == nil {
		return fmt.Errorf("%w: sqlcache.Postgres needs a client and a pool", client.ErrInvalid)
	}
	return nil
}

// Conn runs the statements of a loader. The queries that sqlc generates take it (as their DBTX), and so does GORM (as its ConnPool). Like a
// *sql.DB, it runs each statement in a snapshot of its own, and takes a connection only until the rows are closed. It ends with the loader.
type Conn interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Load returns a loader for cache.New or cache.NewBatch. Its values are loaded again when a table changes that fn has read. fn must read the
// database only through q, or by a Get of another cache with its ctx.
//
// Pass the loader to the cache as it is. The cache then knows that a value without dependencies is from an earlier loader, and replaces it.
//
// The loader fails with client.ErrInvalid outside of a cache, and with cache.IgnoreParts.
func Load[K, V any](db *DB, fn func(ctx context.Context, q Conn, id K) (V, error)) func(context.Context, K) (V, error) {
	loader := func(ctx context.Context, id K) (v V, err error) {
		err = db.run(ctx, func(q Conn) error {
			v, err = fn(ctx, q, id)
			return err
		})
		return v, err
	}
	hook.MarkLoader(loader)
	return loader
}

// load is one call of a loader. It holds the recorder itself, because an ORM may run a statement with another context.
type load struct {
	db       *DB
	recorder hook.Recorder

	mu      sync.Mutex
	ran     bool
	problem error // the first reason why the value is not cached
	open    map[*rows]bool
}

func (db *DB) run(ctx context.Context, fn func(Conn) error) error {
	if err := db.check(); err != nil {
		return err
	}
	l := &load{db: db, recorder: hook.RecorderOf(ctx), open: make(map[*rows]bool)}
	if l.recorder == nil {
		return fmt.Errorf("%w: the loader of sqlcache.Load works only in a cache from cache.New or cache.NewBatch, without cache.IgnoreParts", client.ErrInvalid)
	}
	if !db.hooks.SharesKeys(l.recorder.Client()) {
		l.uncache(unfollowed("its cache has a client of another cluster or namespace", "pass the same client to sqlcache.Postgres and to the cache"))
	}
	q := sql.OpenDB(connector{l})
	defer l.closeRows()
	defer q.Close()
	err := fn(q)
	if l.checkRan(); err != nil && !errors.Is(err, sql.ErrNoRows) && !errors.Is(err, client.ErrNotFound) {
		return err // nothing is cached anyway
	}
	if strict := l.warn(); strict != nil {
		return strict
	}
	return err
}

// uncache keeps the value out of the cache.
func (l *load) uncache(why error) {
	l.recorder.Uncache()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.problem == nil {
		l.problem = why
	}
}

// checkRan follows the loader. A value without markers would never be invalidated.
func (l *load) checkRan() {
	l.mu.Lock()
	ran := l.ran
	l.mu.Unlock()
	if !ran {
		l.uncache(&sqldeps.Refusal{Reason: "the loader has run no query on its Conn", Cure: "run all queries on the Conn that it gets"})
	}
}

// warn returns an error only for a strict client. It is silent about failures of the cache or the database, which have their own messages.
func (l *load) warn() error {
	l.mu.Lock()
	problem := l.problem
	l.mu.Unlock()
	cause := warning.Statement
	if errors.As(problem, new(*unfollowedError)) {
		cause = warning.NoFollower
	}
	if why, ok := errors.AsType[*sqldeps.Refusal](problem); ok {
		return l.db.hooks.Warnings().Warn(cause, l.recorder.Kind(), &warning.Cured{Err: errors.New(why.Reason), Cure: why.Cure})
	}
	return nil
}

// unfollowedError is a refusal that concerns all statements.
type unfollowedError struct{ sqldeps.Refusal }

func (e *unfollowedError) Unwrap() error { return &e.Refusal }

func unfollowed(reason, cure string) error {
	return &unfollowedError{sqldeps.Refusal{Reason: reason, Cure: cure}}
}
