package sqlfence

import (
	"context"
	"crypto/rand"
	"database/sql"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Postgres returns the fence of a PostgreSQL database. db must connect to the primary, with any
// driver whose errors have a method SQLState.
func Postgres(db *sql.DB, o Options) *Fence {
	o = o.Filled()
	schema := pgsql.Schema(o.Schema)
	p := &postgres{db: db, o: o, schema: schema, prepared: newPreparedCheck(db, schema)}
	p.history = &pgsql.History{Schema: schema, Read: p.readSession, Exec: pgSession{db}.Exec}
	return &Fence{d: p, o: &o, gate: gateOf(db), replicas: replicas.New(replicas.Postgres{Schema: schema}, poolOf(db))}
}

// postgres is the fence in PostgreSQL. Package pgsql has the statements, and explains the locks.
type postgres struct {
	transactional
	db       *sql.DB
	o        Options
	schema   pgsql.Schema
	catalog  pgsql.Catalog
	prepared *preparedCheck
	history  *pgsql.History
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

func (p *postgres) fence(ctx context.Context, cluster string, shard uint32, token int64, wait time.Duration) error {
	return p.change(ctx, func(s pgSession) error { return p.schema.Raise(ctx, s, cluster, shard, token, wait) })
}

func (p *postgres) sweep() pgsql.Sweep {
	return pgsql.Sweep{
		Schema:      p.schema,
		LockTimeout: p.o.LockTimeout,
		Commit:      pgSession{p.db}.Exec,
		Read:        p.readSession,
	}
}

// readSession is a pgsql.ReadFunc.
func (p *postgres) readSession(ctx context.Context, fn func(pgsql.Session) error) error {
	return p.read(ctx, func(tx Conn) error { return fn(pgSession{tx}) })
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
