package pgxfence

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
)

// UseReplicas lets the loaders of [Query] and [Load] read replicas of the database, as sqlfence.Fence.UseReplicas does.
func (f *Fence) UseReplicas(pools ...*pgxpool.Pool) {
	if slices.Contains(pools, nil) {
		slog.Error("leasecache: UseReplicas is ignored, because a pool is nil")
		return
	}
	all := make([]replicas.Pool[*poolConn], len(pools))
	for i, pool := range pools {
		all[i] = poolOf(pool)
	}
	f.toReplicas.use(pools...)
	f.replicas.Use(all)
}

func poolOf(pool *pgxpool.Pool) replicas.Pool[*poolConn] {
	return replicas.Pool[*poolConn]{
		Connect: func(ctx context.Context) (*poolConn, error) {
			conn, err := pool.Acquire(ctx)
			return &poolConn{conn: conn}, err
		},
		Limit: sync.OnceValue(func() int { return int(pool.Stat().MaxConns()) }),
		InUse: func() int { return int(pool.Stat().AcquiredConns()) },
	}
}

// poolConn implements replicas.Conn.
type poolConn struct {
	conn *pgxpool.Conn
	tx   *readTx // nil until a loader gets it
}

// Row lets pgx prepare the query if it does so for loaders, because planning takes longer than the query.
func (c *poolConn) Row(ctx context.Context, query string, into ...*string) error {
	fields := make([]any, len(into))
	for i := range into {
		fields[i] = into[i]
	}
	if !stateOf(c.conn.Conn()).prepares { // in two steps, a pooler could change the session between them
		return c.conn.QueryRow(ctx, query, pgx.QueryExecModeExec).Scan(fields...)
	}
	return c.conn.QueryRow(ctx, query).Scan(fields...)
}

func (c *poolConn) Exec(ctx context.Context, statements ...string) (int64, error) {
	return session{c.conn.Conn().PgConn()}.Exec(ctx, statements...)
}

// Guard lets pgx prepare the statements, as Row does.
func (c *poolConn) Guard(ctx context.Context, begin []string, guard string, args ...string) (rows int64, err error) {
	if !stateOf(c.conn.Conn()).prepares {
		return c.Exec(ctx, replicas.Unprepared(begin, guard, args)...)
	}
	return execPrepared(ctx, c.conn.Conn(), append(slices.Clip(begin), guard), args...)
}

func (c *poolConn) Rollback(ctx context.Context) error {
	if c.tx != nil {
		_ = c.tx.Rollback(ctx) // the loader may have called it; a lost connection shows below
	}
	if c.conn.Conn().PgConn().TxStatus() == 'I' {
		return nil
	}
	_, err := c.Exec(ctx, "ROLLBACK")
	return err
}

func (c *poolConn) Release() { c.conn.Release() }

func (c *poolConn) Discard() {
	_ = c.conn.Conn().PgConn().Conn().Close() // the server may hang, so it gets no farewell
	_ = c.conn.Conn().Close(context.Background())
	c.conn.Release()
}
