package pgxfence

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Load is sqlfence.Load for pgx: the loader for several statements, or for sqlc. It returns a loader for cache.New or
// cache.NewBatch that calls fn in a read-only transaction with a new snapshot, on the primary or on a replica from
// [Fence.UseReplicas]. If the primary's pool leads to a replica, the loader returns sqlfence.ErrReplica and does not call fn.
// fn may run again, as with sqlfence.Load.
func Load[K, V any](f *Fence, fn func(ctx context.Context, tx pgx.Tx, id K) (V, error)) func(context.Context, K) (V, error) {
	return func(ctx context.Context, id K) (v V, err error) {
		err = rules.RepeatMigrated(ctx, func(attempt rules.Attempt) error {
			return f.load(ctx, func(ctx context.Context, tx *readTx) error {
				v, err = fn(ctx, tx, id)
				return f.catalog.Check(ctx, attempt, err, tx.session())
			})
		})
		return v, err
	}
}

// Loader returns a loader for client.Get that calls fn with a transaction to read in. The transaction
// has a new snapshot, opened after the server has replied and, for a lease in doubt, after the fence
// was committed.
//
// Loader is low level, for raw bytes under your own keys. The recommended form is [Query] or [Load] with cache.New.
func (f *Fence) Loader(fn func(ctx context.Context, tx pgx.Tx, key string) (client.Value, error)) client.Loader {
	return Load(f, fn)
}

// Read runs fn once, in a read-only transaction with a new snapshot on the primary, as sqlfence.Fence.Read does.
//
// Read is low level, for a client.Loader or client.MultiLoader written by hand. The recommended form is [Query] or [Load] with
// cache.New.
func (f *Fence) Read(ctx context.Context, fn func(tx pgx.Tx) error) error {
	return f.read(ctx, false, func(ctx context.Context, tx *readTx) error {
		return f.catalog.Check(ctx, rules.Attempt{}, fn(tx), tx.session())
	})
}

// load runs the function of a loader on a replica or on the primary.
func (f *Fence) load(ctx context.Context, fn func(context.Context, *readTx) error) error {
	onReplica := func(ctx context.Context, c *poolConn) error {
		tx, err := beginRead(ctx, c.conn.Conn(), noStatement)
		if err != nil {
			return err
		}
		c.tx = tx
		return fn(ctx, tx)
	}
	done, err := f.replicas.Load(ctx, replicas.Job[*poolConn]{Read: onReplica})
	if done {
		return err
	}
	return f.read(ctx, true, fn)
}

func (f *Fence) read(ctx context.Context, repeatable bool, fn func(context.Context, *readTx) error) error {
	return f.gate.Read(ctx, repeatable, func(ctx context.Context, begun func()) error {
		return f.snapshot(ctx, func(tx *readTx) error {
			begun()
			return fn(ctx, tx)
		})
	})
}

// snapshot is read without the gate, for the fence's own short queries.
func (f *Fence) snapshot(ctx context.Context, fn func(*readTx) error) error {
	conn, err := f.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	pooled := &poolConn{conn: conn}
	pooled.tx, err = beginRead(ctx, conn.Conn(), pgsql.BeginRead)
	if err != nil {
		_ = conn.Conn().Close(ctx) // the next connection may lead to the primary
		conn.Release()
		return pgsql.ExplainReplica(err)
	}
	defer scope.Of(ctx).CleanUp(func() {
		rollback(pooled)
		pooled.Release()
	})
	return fn(pooled.tx)
}
