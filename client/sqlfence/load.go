package sqlfence

import (
	"context"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Load returns a loader for cache.New or cache.NewBatch that calls fn in a
// transaction with a new snapshot. Use it for several statements and for ORMs, and otherwise [Query]:
//
//	products := cache.New(c, "product", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int64) (Product, error) {
//		return queries.New(tx).GetProduct(ctx, id)
//	}))
//
// fn must only read, through tx or by a Get with its ctx; see ErrPoolExhausted. It runs on the primary, or on a replica
// from [Fence.UseReplicas]. If the primary's pool leads to a replica, the loader returns ErrReplica and does not call fn.
// fn runs again if a migration has changed a table meanwhile. On PostgreSQL it also runs once more if it has ignored a failed
// statement, or if its session has ended before it returns. If the session ends again, the result is returned and not cached.
//
// The cache gives the values a TTL, because the fence cannot notice a write that bypasses the client.
//
// # Migrations
//
// A table that a migration rewrites looks empty to an older snapshot. Flush the cache after such a migration, because Load cannot
// notice these cases on PostgreSQL:
//
//   - a table that is created during the load and replaces none, such as a partition that takes rows from the default one
//   - ALTER POLICY together with a backfill of the column that the new policy reads
//   - a table that is read only inside a savepoint that is rolled back, if the database has hundreds of tables or the load is a
//     repetition
//   - a second migration, if fn ignores a failed statement or leaves rows of pgx open
//   - anything, if fn sends COMMIT or ROLLBACK or asks for the age of a transaction id, or if the role may not read the
//     catalogue, which is logged
//   - a migration on a foreign server, which also escapes Query
//
// Query has its own exception, and like the bare driver it misses rows that move into a partition while ATTACH PARTITION runs.
//
// On MySQL and MariaDB, Load misses a copy that is completed and renamed into place after fn's first read, and before it reads
// that table. TRUNCATE commits at once there, so reloading the table afterwards is a write that must invalidate.
func Load[K, V any](f *Fence, fn func(ctx context.Context, tx Conn, id K) (V, error)) func(context.Context, K) (V, error) {
	return func(ctx context.Context, id K) (v V, err error) {
		err = f.load(ctx, false, func(ctx context.Context, tx Conn) error {
			v, err = fn(ctx, tx, id)
			return err
		})
		return v, err
	}
}

// Loader returns a loader for client.Get that calls fn with a transaction to read in. The transaction
// has a new snapshot, opened after the server has replied and, for a lease in doubt, after the fence
// was committed. ctx cancels the statements of fn.
//
// Loader is low level, for raw bytes under your own keys. The recommended form is [Query] or [Load] with cache.New.
func (f *Fence) Loader(fn func(ctx context.Context, tx Tx, key string) (client.Value, error)) client.Loader {
	return Load(f, func(ctx context.Context, tx Conn, key string) (client.Value, error) { return fn(ctx, tx, key) })
}

// Read runs fn in a read-only transaction with a new snapshot, as a loader needs it. It always reads the primary,
// and returns ErrReplica without calling fn if that server is a replica. It calls fn at most once, and so fails if a migration
// has rewritten, renamed or reshaped one of its tables meanwhile. The client repeats a loader that returns this error.
//
// Read is low level, for a client.Loader or client.MultiLoader written by hand. The recommended form is [Query] or [Load] with
// cache.New.
func (f *Fence) Read(ctx context.Context, fn func(tx Tx) error) error {
	return f.gate.Read(ctx, false, func(ctx context.Context, begun func()) error {
		return f.d.read(ctx, func(tx Conn) error {
			begun()
			return f.d.checkMigration(ctx, tx, rules.Attempt{}, fn(tx))
		})
	})
}

// load runs the function of a loader until no migration has disturbed it.
func (f *Fence) load(ctx context.Context, oneStatement bool, fn func(context.Context, Conn) error) error {
	return rules.RepeatMigrated(ctx, func(attempt rules.Attempt) error {
		return f.loadOnce(ctx, oneStatement, func(ctx context.Context, tx Conn) error {
			return f.d.checkMigration(ctx, tx, attempt, fn(ctx, tx))
		})
	})
}

// loadOnce runs fn on a replica or on the primary.
func (f *Fence) loadOnce(ctx context.Context, oneStatement bool, fn func(context.Context, Conn) error) error {
	if f.replicas != nil {
		done, err := f.replicas.Load(ctx, replicas.Job[*poolConn]{
			OneStatement: oneStatement,
			Read:         func(ctx context.Context, c *poolConn) error { return f.readOn(ctx, c, oneStatement, fn) },
		})
		if done {
			return err
		}
	}
	read := f.d.read
	if oneStatement {
		read = f.d.readOne
	}
	return f.gate.Read(ctx, true, func(ctx context.Context, begun func()) error {
		return read(ctx, func(tx Conn) error {
			begun()
			return fn(ctx, tx)
		})
	})
}
