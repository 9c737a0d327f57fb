// Package pgxfence keeps the fence of a Leasecache cluster in PostgreSQL, for programs that use pgx without
// database/sql. It has the types of pgx where package sqlfence has those of database/sql, and uses the same rows. As
// there, the recommended way is cache.New with [Query] and [Fence.Write]:
//
//	fence := pgxfence.New(pool, sqlfence.Options{})
//	c, err := client.New(client.Options{Fencer: fence})
//	products := cache.New(c, "product", pgxfence.Query[int64](fence,
//		"SELECT name, cents FROM product WHERE id = $1", pgx.RowToStructByPos[Product]))
//	err = products.Update(ctx, 7, fence.Write(func(ctx context.Context, tx pgx.Tx) error {
//		_, err := tx.Exec(ctx, "UPDATE …")
//		return err
//	}))
//
// Values expire after ten minutes, which limits how long readers miss a write that bypasses the client.
//
// [Load] is the loader for several statements.
// [Fence.Batch] and [Fence.Exec] are the fast path: they save round trips if the statements are known in advance.
// [Fence.InTx], [Fence.Loader] and [Fence.Read] are low level.
package pgxfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/internal/gate"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Fence is the fence of one or more clusters in one database. It implements client.Fencer, and is
// safe for concurrent use.
type Fence struct {
	pool   *pgxpool.Pool
	gate   *gate.Gate
	o      sqlfence.Options
	schema pgsql.Schema
	check  pgsql.Prepared

	replicas   *replicas.Set[*poolConn]
	unprepared *atomic.Bool // a pool such as PgBouncer has lost a prepared statement
	catalog    *pgsql.Catalog
	history    *pgsql.History

	toPrimary, toReplicas *route
}

var _ client.Fencer = (*Fence)(nil)

// New returns the fence of a PostgreSQL database. pool must connect to the primary.
func New(pool *pgxpool.Pool, o sqlfence.Options) *Fence {
	o = o.Filled()
	schema := pgsql.Schema(o.Schema)
	primary := poolOf(pool)
	f := &Fence{
		pool: pool, gate: gate.New(primary.Limit), o: o, schema: schema, check: schema.Prepared(),
		replicas: replicas.New(replicas.Postgres{Schema: schema}, primary), unprepared: new(atomic.Bool),
		catalog: new(pgsql.Catalog),
	}
	f.toPrimary, f.toReplicas = newRoute(0, f.gate.HasRoom), newRoute(1, f.replicas.HasRoom)
	f.toPrimary.use(pool)
	f.history = &pgsql.History{Schema: schema, Read: f.ownSession, Exec: f.execAlone}
	return f
}

// session sends the fence's statements through pgx, which does not prepare them.
type session struct{ conn *pgconn.PgConn }

func through(tx pgx.Tx) session { return session{tx.Conn().PgConn()} }

func (s session) run(ctx context.Context, sql string) (*pgconn.Result, error) {
	results, err := s.conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, err
	}
	return results[len(results)-1], nil
}

func (s session) Exec(ctx context.Context, statements ...string) (int64, error) {
	last, err := s.run(ctx, strings.Join(statements, "; "))
	if err != nil {
		return 0, err
	}
	return last.CommandTag.RowsAffected(), nil
}

func (s session) Query(ctx context.Context, statement string) ([][]string, error) {
	last, err := s.run(ctx, statement)
	if err != nil {
		return nil, err
	}
	rows := make([][]string, len(last.Rows))
	for i, fields := range last.Rows {
		for _, field := range fields {
			rows[i] = append(rows[i], string(field))
		}
	}
	return rows, nil
}

// Install creates the table if it is missing, and the missing rows of the cluster's shards, as
// sqlfence.Fence.Install does.
func (f *Fence) Install(ctx context.Context, cluster string, shards uint32) error {
	if err := rules.Install(cluster, shards); err != nil {
		return err
	}
	err := f.change(ctx, func(s session) error { return f.schema.Install(ctx, s, cluster, shards) })
	if err != nil {
		return fmt.Errorf("sqlfence: install: %w", err)
	}
	rules.WarnIfUnused(ctx, f, cluster, shards)
	return nil
}

// Installed checks the fence of a cluster, as sqlfence.Fence.Installed does.
func (f *Fence) Installed(ctx context.Context, cluster string, shards uint32) error {
	err := f.snapshot(ctx, func(tx *readTx) error { return f.schema.Installed(ctx, through(tx), cluster, shards) })
	if errors.Is(err, rules.ErrNotInstalled) {
		order, _ := f.order(ctx) // the table may be missing
		err = rules.WithCure(err, cluster, order, "--postgres DSN", string(f.schema))
	}
	return rules.Installed(err)
}

// Identity returns the identity of the database, as sqlfence.Fence.Identity does.
func (f *Fence) Identity(ctx context.Context) (id string, err error) {
	err = f.snapshot(ctx, func(tx *readTx) error {
		id, err = f.schema.Identity(ctx, through(tx))
		return err
	})
	if err != nil {
		return "", fmt.Errorf("sqlfence: identity: %w", err)
	}
	return id, nil
}

// History returns the sign of the database's history, as sqlfence.Fence.History does.
func (f *Fence) History(ctx context.Context) (sign uint64, _ error) {
	sign, err := f.history.Sign(ctx)
	if err != nil {
		return 0, fmt.Errorf("sqlfence: history: %w", err)
	}
	return sign, nil
}

// Instance tells the database from a restored dump of it, as sqlfence.Fence.Instance does.
func (f *Fence) Instance(ctx context.Context) (id string, err error) {
	err = f.snapshot(ctx, func(tx *readTx) error {
		id, err = f.schema.Instance(ctx, through(tx))
		return err
	})
	if err != nil {
		return "", fmt.Errorf("sqlfence: instance: %w", err)
	}
	return id, nil
}

// LaterClusters returns the clusters that were installed after this one, as sqlfence.Fence.LaterClusters does.
func (f *Fence) LaterClusters(ctx context.Context, cluster string) ([]string, error) {
	order, err := f.order(ctx)
	if err != nil {
		return nil, fmt.Errorf("sqlfence: later clusters: %w", err)
	}
	return rules.Later(cluster, order)
}

func (f *Fence) order(ctx context.Context) (order [][]string, err error) {
	err = f.snapshot(ctx, func(tx *readTx) (err error) {
		order, err = f.schema.Order(ctx, through(tx))
		return err
	})
	return order, err
}

// InTx runs fn in a transaction that has checked the fence for the intents, and commits it. ctx must
// be the context of the write function. fn must not commit, roll back or keep the transaction;
// tx.Begin creates a savepoint, as usual.
//
// The errors are those of sqlfence.Fence.InTx, meant for client.Update. A panic of fn rolls back, and
// then reaches the caller.
//
// InTx is low level, for a client.WriteFunc that needs its Intents. The recommended form is [Fence.Write].
func (f *Fence) InTx(ctx context.Context, in client.Intents, fn func(tx pgx.Tx) error) error {
	return f.write(ctx, in, f.begin, func(_ context.Context, tx pgx.Tx) error { return fn(tx) })
}

// beginFunc is Fence.begin, or a function with the same promise.
type beginFunc func(context.Context, *pgx.Conn, client.Intents) (pgx.Tx, error)

func (f *Fence) write(ctx context.Context, in client.Intents, begin beginFunc, fn func(context.Context, pgx.Tx) error) error {
	if err := rules.Writer(ctx, in); err != nil {
		return err
	}
	err := f.gate.Write(ctx, func(ctx context.Context) error {
		return pgsql.WriteError(f.inTx(ctx, in, begin, func(tx pgx.Tx) error { return fn(ctx, tx) }))
	})
	return f.dropStandbys(ctx, rules.Outcome(in, rules.Ended(ctx, err)))
}

// dropStandbys calls rules.DropStandbys if a write has failed because its server is read-only. It returns err.
func (f *Fence) dropStandbys(ctx context.Context, err error) error {
	if err != nil && pgsql.ReadOnly(err) {
		rules.DropStandbys(ctx, int(f.pool.Stat().IdleConns()), func(ctx context.Context) error { return f.snapshot(ctx, func(*readTx) error { return nil }) })
	}
	return err
}

func (f *Fence) inTx(ctx context.Context, in client.Intents, begin beginFunc, fn func(pgx.Tx) error) error {
	conn, err := f.pool.Acquire(ctx)
	if err != nil {
		return client.RolledBack(beginError(err))
	}
	defer conn.Release()
	tx, err := begin(ctx, conn.Conn(), in)
	if err != nil {
		return client.RolledBack(err)
	}
	done := false
	defer func() {
		if !done {
			rollback(tx) // COMMIT was not sent, so the transaction is not committed even after an error
		}
	}()
	// A connection that was lost keeps its last status, which is from before BEGIN if that was in the same batch.
	c := tx.Conn().PgConn()
	seenOpen := c.TxStatus() != 'I'
	err = fn(tx)
	sentEnd := c.TxStatus() == 'I' && (seenOpen || !c.IsClosed())             // fn has sent COMMIT or ROLLBACK
	lostInEnd := c.IsClosed() && errors.Is(tx.Rollback(ctx), pgx.ErrTxClosed) // it has called Commit or Rollback, without a reply
	if sentEnd || lostInEnd {
		return errors.Join(errors.New("sqlfence: the transaction ended before COMMIT"), err) // a mark on err must not count
	}
	if err != nil {
		return client.RolledBack(err)
	}
	if err := ctx.Err(); err != nil {
		return client.RolledBack(err)
	}
	if tx.Conn().IsClosed() { // a cancelled statement closes it; COMMIT cannot be sent
		return client.RolledBack(errors.New("sqlfence: the connection was lost before COMMIT"))
	}
	if tx.Conn().PgConn().IsBusy() { // COMMIT cannot be sent
		return client.RolledBack(errors.New("sqlfence: the write has left rows open; close them before it returns"))
	}
	err = rules.Announced(ctx, in, func(in client.Intents) error { return f.schema.CheckNow(ctx, through(tx), in) })
	if err != nil {
		return client.RolledBack(err)
	}
	done = true
	cctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), f.o.CommitTimeout)
	defer cancel()
	err = pgsql.GivenUp(tx.Commit(cctx), cctx.Err())
	return rules.Commit(err, f.rolledBack)
}

// rolledBack reports whether an error of COMMIT means a rollback.
func (f *Fence) rolledBack(err error) bool { return pgsql.RolledBack(err, f.o.RolledBack) }

// Write is sqlfence.Fence.Write for pgx, and the recommended way to write with it. It returns a write function for
// Update that calls fn in a transaction; [Fence.InTx] has the rules and the errors. The queries that sqlc generates for
// pgx accept the transaction.
func (f *Fence) Write(fn func(ctx context.Context, tx pgx.Tx) error) client.WriteFunc {
	return func(ctx context.Context, in client.Intents) error {
		return f.write(ctx, in, f.begin, fn)
	}
}

// Fence raises the row of a shard to at least token, as sqlfence.Fence.Fence does.
func (f *Fence) Fence(ctx context.Context, cluster string, shard uint32, token uint64) error {
	if err := rules.Token(token); err != nil {
		return err
	}
	err := f.gate.Fence(ctx, f.o.LockTimeout, func(wait time.Duration) error {
		return f.change(ctx, func(s session) error { return f.schema.Raise(ctx, s, cluster, shard, int64(token), wait) })
	})
	return rules.Fenced(shard, token, f.dropStandbys(ctx, err))
}

// FenceMany raises the rows of many shards in one transaction, as sqlfence.Fence.FenceMany does.
func (f *Fence) FenceMany(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error) {
	sweep := pgsql.Sweep{Schema: f.schema, LockTimeout: f.o.LockTimeout, Commit: f.execAlone, Read: f.ownSession}
	return sweep.Raise(ctx, cluster, tokens)
}

// execAlone sends statements in one message, outside of a transaction. It returns the number of rows of the last one.
func (f *Fence) execAlone(ctx context.Context, statements ...string) (int64, error) {
	tag, err := f.pool.Exec(ctx, strings.Join(statements, "; ")) // without arguments, pgx prepares nothing
	return tag.RowsAffected(), err
}

// ownSession is a pgsql.ReadFunc for the fence's own queries, which do not pass the gate.
func (f *Fence) ownSession(ctx context.Context, fn func(pgsql.Session) error) error {
	return f.snapshot(ctx, func(tx *readTx) error { return fn(through(tx)) })
}

// Retire permanently rejects all writers of a cluster, as sqlfence.Fence.Retire does.
func (f *Fence) Retire(ctx context.Context, cluster string) error {
	err := f.change(ctx, func(s session) error { return f.schema.Retire(ctx, s, cluster) })
	if err != nil {
		return fmt.Errorf("sqlfence: retire cluster %s: %w", cluster, err)
	}
	return nil
}

// change runs fn in a transaction, and commits it.
func (f *Fence) change(ctx context.Context, fn func(session) error) error {
	tx, err := f.pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return err
	}
	defer rollback(tx) // does nothing after a commit
	if err := fn(through(tx)); err != nil {
		return err
	}
	return pgsql.GivenUp(tx.Commit(ctx), ctx.Err())
}

// rollback rolls a transaction back. It has its own timeout, because an open transaction blocks every fence of its shards. If it
// fails, pgx closes the connection, which also rolls back.
func rollback(tx interface{ Rollback(context.Context) error }) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_ = tx.Rollback(ctx)
}

func level(l sql.IsolationLevel) pgx.TxIsoLevel {
	switch l {
	case sql.LevelDefault:
		return ""
	case sql.LevelReadUncommitted:
		return pgx.ReadUncommitted
	case sql.LevelReadCommitted:
		return pgx.ReadCommitted
	case sql.LevelSerializable, sql.LevelLinearizable:
		return pgx.Serializable
	default: // snapshot, and the levels in between
		return pgx.RepeatableRead
	}
}
