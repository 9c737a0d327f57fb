package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// pgRead is the transaction of a loader. It is no sql.Tx, because drivers cannot send its BEGIN, which
// finds out in the same round trip whether the server is the primary.
type pgRead struct {
	connQueries
	pooled       *poolConn
	oneStatement bool
}

func newPgRead(c *poolConn, oneStatement bool) *pgRead {
	tx := &pgRead{connQueries: connQueries{conn: c.conn}, pooled: c, oneStatement: oneStatement}
	tx.rules = tx
	return tx
}

func (p *postgres) read(ctx context.Context, fn func(Conn) error) error {
	return p.readAfter(ctx, pgsql.BeginRead, fn)
}

func (p *postgres) readOne(ctx context.Context, fn func(Conn) error) error {
	return p.readAfter(ctx, pgsql.BeginQuery, fn)
}

func (p *postgres) readAfter(ctx context.Context, begin string, fn func(Conn) error) error {
	conn, err := p.beginRead(ctx, begin)
	if err != nil {
		return err
	}
	tx := newPgRead(&poolConn{conn: conn}, begin == pgsql.BeginQuery)
	defer scope.Of(ctx).CleanUp(tx.release)
	defer tx.closeOpen()
	return fn(tx)
}

func (p *postgres) checkMigration(ctx context.Context, conn Conn, attempt rules.Attempt, result error) error {
	tx := conn.(*pgRead)
	tx.closeOpen()
	if tx.oneStatement {
		return pgsql.QueryError(ctx, pgSession{tx.conn}, result)
	}
	return p.catalog.Check(ctx, attempt, result, pgSession{tx.conn})
}

func (t *pgRead) release() {
	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	if t.pooled.Rollback(ctx) != nil {
		t.pooled.Discard()
		return
	}
	t.pooled.Release()
}

// maxLostConns is how many lost connections of the pool a loader discards before it gives up.
const maxLostConns = 10

func (p *postgres) beginRead(ctx context.Context, begin string) (*sql.Conn, error) {
	for lost := 0; ; lost++ {
		conn, err := p.db.Conn(ctx)
		if err != nil {
			return nil, err
		}
		if _, err = conn.ExecContext(ctx, begin); err == nil {
			return conn, nil
		}
		discard(conn) // the next connection may lead to the primary
		_ = conn.Close()
		if !errors.Is(err, driver.ErrBadConn) || lost == maxLostConns {
			return nil, pgsql.ExplainReplica(err)
		}
	}
}

// discard closes a connection instead of returning it to the pool.
func discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }

func (t *pgRead) before(context.Context, string, bool) error { return t.rows.none() }

func (t *pgRead) after(err error) error { return err }
