package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/drivers"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
)

// preparedCheck checks a writer's guards with one statement, which the server plans once for each connection. Any driver that
// does not cache statements would need a further round trip or a new plan each time, and so gets the text of pgsql.Schema.Check.
type preparedCheck struct {
	db         *sql.DB
	schema     pgsql.Schema
	statements map[int]string // by the number of guards

	inspected  atomic.Bool // the driver is known
	unprepared atomic.Bool // the driver caches no statements, or a pooler such as PgBouncer has lost one
}

// errNeedsText asks for a new transaction that checks by text. No caller of the package sees it.
var errNeedsText = errors.New("the prepared check cannot run here")

// internalError is the state with which Pgpool-II reports a statement that it has lost.
const internalError = "XX000"

func newPreparedCheck(db *sql.DB, schema pgsql.Schema) *preparedCheck {
	c := &preparedCheck{db: db, schema: schema, statements: make(map[int]string)}
	for n := 1; n <= pgsql.MaxPrepared; n++ {
		c.statements[n] = schema.GoodOf(n)
	}
	return c
}

// suits reports whether the check can be used. It fails if it needs a connection and gets none.
func (c *preparedCheck) suits(ctx context.Context, in client.Intents) (bool, error) {
	if c.statements[len(in.Guards())] == "" {
		return false, nil
	}
	if !c.inspected.Load() {
		if err := c.inspectDriver(ctx); err != nil {
			return false, err
		}
	}
	return !c.unprepared.Load(), nil
}

func (c *preparedCheck) inspectDriver(ctx context.Context) error {
	conn, err := c.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.Raw(func(inner any) error {
		if !drivers.CachesStatements(inner) {
			c.unprepared.Store(true)
		}
		c.inspected.Store(true)
		return nil
	})
}

func (c *preparedCheck) check(ctx context.Context, tx *sql.Tx, in client.Intents) error {
	var good int64
	result, err := tx.ExecContext(ctx, c.statements[len(in.Guards())], pgsql.Arguments(in)...)
	switch {
	case err == nil:
		good, err = result.RowsAffected()
	case pgsql.OtherSession(err), pgsql.State(err) == internalError:
		c.unprepared.Store(true)
		return errNeedsText
	case pgsql.ReadOnly(err): // only the text tells a standby from default_transaction_read_only
		return errNeedsText
	}
	return c.schema.Checked(ctx, pgSession{tx}, in, good, err)
}
