package sqlfence

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Postgres returns the fence of a PostgreSQL database. db must connect to the primary, with any
// driver whose errors have a method SQLState.
func Postgres(db *sql.DB, o Options) *Fence {
	o = o.Filled()
	p := &postgres{db: db, o: o, schema: pgsql.Schema(o.Schema)}
	return &Fence{d: p, o: &o, gate: gateOf(db), replicas: replicas.New(replicas.Postgres{Schema: p.schema}, poolOf(db))}
}

// postgres is the fence in PostgreSQL. Package pgsql has the statements, and explains the locks.
type postgres struct {
	transactional
	db      *sql.DB
	o       Options
	schema  pgsql.Schema
	catalog pgsql.Catalog
}

// pgSession sends the fence's statements through database/sql.
type pgSession struct{ tx ExecQuerier }

func (s pgSession) Exec(ctx context.Context, statements ...string) (int64, error) {
	res, err := s.tx.ExecContext(ctx, strings.Join(statements, "; "))
	if err != nil {
		return 0, err
	}
	return res.RowsAffected()
}

// Query makes each statement unique, because pgx prepares it under a name that depends on its text. The session may have
// that name already, from another client of a pool.
func (s pgSession) Query(ctx context.Context, statement string) (all [][]string, err error) {
	rows, err := s.tx.QueryContext(ctx, statement+" -- "+rand.Text())
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	for rows.Next() {
		row, fields := make([]string, len(columns)), make([]any, len(columns))
		for i := range row {
			fields[i] = &row[i]
		}
		if err := rows.Scan(fields...); err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, rows.Err()
}

func (p *postgres) install(ctx context.Context, cluster string, shards uint32) error {
	return p.change(ctx, func(s pgSession) error { return p.schema.Install(ctx, s, cluster, shards) })
}

func (p *postgres) installed(ctx context.Context, cluster string, shards uint32) error {
	return p.read(ctx, func(tx Conn) error { return p.schema.Installed(ctx, pgSession{tx}, cluster, shards) })
}

func (p *postgres) order(ctx context.Context, tx Tx) ([][]string, error) {
	return p.schema.Order(ctx, pgSession{tx})
}

func (p *postgres) dropStandbys(ctx context.Context, err error) {
	if pgsql.ReadOnly(err) {
		rules.DropStandbys(ctx, p.db.Stats().Idle, func(ctx context.Context) error { return p.read(ctx, func(Conn) error { return nil }) })
	}
}

func (p *postgres) identity(ctx context.Context) (id string, err error) {
	err = p.read(ctx, func(tx Conn) error {
		id, err = p.schema.Identity(ctx, pgSession{tx})
		return err
	})
	return id, err
}

func (p *postgres) inTx(ctx context.Context, in client.Intents, fn func(Conn) error) error {
	return pgsql.WriteError(p.write(ctx, in, fn))
}

func (p *postgres) write(ctx context.Context, in client.Intents, fn func(Conn) error) error {
	begin := func(ctx context.Context) (*sql.Tx, error) {
		return p.db.BeginTx(ctx, &sql.TxOptions{Isolation: p.o.Isolation})
	}
	return runTx(ctx, p.o, begin, p.rolledBack, func(tx *sql.Tx) error {
		if err := p.schema.Check(ctx, pgSession{tx}, in); err != nil {
			return client.RolledBack(err)
		}
		err := fn(tx)
		if err == nil {
			err = rules.Announced(ctx, in, func(in client.Intents) error { return p.checkNow(ctx, tx, in) })
		}
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			return nil
		}
		if ended := p.openAfterError(ctx, tx); errors.Is(ended, errEndedByWrite) || errors.Is(ended, sql.ErrTxDone) {
			return errors.Join(errEndedByWrite, err) // a mark on err must not count
		}
		return client.RolledBack(err)
	})
}

func (p *postgres) checkFirst(ctx context.Context, tx ExecQuerier, in client.Intents) error {
	return p.schema.CheckFirst(ctx, pgSession{tx}, in)
}

func (p *postgres) checkNow(ctx context.Context, tx ExecQuerier, in client.Intents) error {
	return p.schema.CheckNow(ctx, pgSession{tx}, in)
}

// stillOpen: after an error, PostgreSQL rejects all statements until the end of the transaction.
func (p *postgres) stillOpen(context.Context, ExecQuerier) error { return nil }

// openAfterError costs a round trip, so a write that succeeds is not asked.
func (p *postgres) openAfterError(ctx context.Context, tx ExecQuerier) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, err := tx.ExecContext(ctx, "SAVEPOINT leasecache_open")
	if pgsql.State(err) == "25P01" { // there is no transaction
		return errEndedByWrite
	}
	return err
}

func (p *postgres) mark(err error) error { return pgsql.WriteError(client.RolledBack(err)) }

func (p *postgres) fence(ctx context.Context, cluster string, shard uint32, token int64, wait time.Duration) error {
	return p.change(ctx, func(s pgSession) error { return p.schema.Raise(ctx, s, cluster, shard, token, wait) })
}

func (p *postgres) sweep() pgsql.Sweep {
	return pgsql.Sweep{
		Schema:      p.schema,
		LockTimeout: p.o.LockTimeout,
		Commit:      pgSession{p.db}.Exec,
		Read: func(ctx context.Context, fn func(pgsql.Session) error) error {
			return p.read(ctx, func(tx Conn) error { return fn(pgSession{tx}) })
		},
	}
}

func (p *postgres) retire(ctx context.Context, cluster string) error {
	return p.change(ctx, func(s pgSession) error { return p.schema.Retire(ctx, s, cluster) })
}

// change runs fn in a transaction, and commits it.
func (p *postgres) change(ctx context.Context, fn func(pgSession) error) error {
	tx, err := p.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return pgsql.ExplainReplica(err)
	}
	defer func() { _ = tx.Rollback() }() // does nothing after a commit
	if err := fn(pgSession{tx}); err != nil {
		return err
	}
	return pgsql.GivenUp(tx.Commit(), ctx.Err())
}

func (p *postgres) rolledBack(err error) bool { return pgsql.RolledBack(err, p.o.RolledBack) }

func (p *postgres) conflict(err error, _ bool) bool { return pgsql.Conflict(err) }
