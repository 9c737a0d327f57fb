package pgxcache

import (
	"cmp"
	"context"
	"database/sql/driver"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// tx is a transaction, or a savepoint in one. The embedded one returns pgx's errors once it is closed.
type tx struct {
	pgx.Tx
	checkout    *checkout
	outermost   *tx    // nil unless this is a savepoint
	commitQuery string // empty for a plain COMMIT
	hasEnded    bool
}

func (c *checkout) begin(ctx context.Context, o pgx.TxOptions) (_ pgx.Tx, err error) {
	if !c.prepare(ctx) {
		defer c.showBusy()()
		return c.acquired.BeginTx(ctx, o)
	}
	var inner pgx.Tx
	begin := func() error {
		inner, err = c.conn.BeginTx(ctx, o)
		return err
	}
	if o.BeginQuery == "" {
		err = c.rules.Begin(ctx, begin)
	} else {
		err = c.runAs(ctx, o.BeginQuery, begin)
	}
	if err != nil {
		return nil, err
	}
	return c.newTx(inner, o.CommitQuery), nil
}

// runAs calls a function that sends the program's own text for BEGIN or COMMIT, which may have further statements.
func (c *checkout) runAs(ctx context.Context, text string, send func() error) error {
	_, err := c.rules.Exec(ctx, text, func() (driver.Result, error) { return driver.ResultNoRows, send() })
	return err
}

func (c *checkout) newTx(inner pgx.Tx, commitQuery string) *tx {
	c.hasTx = true
	return &tx{Tx: inner, checkout: c, commitQuery: commitQuery}
}

func (t *tx) isClosed() bool {
	return t.hasEnded || t.checkout.isReleased || t.outermost != nil && t.outermost.hasEnded
}

func (t *tx) Begin(ctx context.Context) (pgx.Tx, error) {
	defer t.checkout.showBusy()()
	inner, err := t.Tx.Begin(ctx)
	if err != nil {
		return nil, err
	}
	return &tx{Tx: inner, checkout: t.checkout, outermost: cmp.Or(t.outermost, t)}, nil
}

func (t *tx) Commit(ctx context.Context) error {
	c, commit := t.checkout, func() error { return t.Tx.Commit(ctx) }
	return t.end(commit, func() error {
		if t.commitQuery != "" {
			return c.runAs(ctx, t.commitQuery, commit)
		}
		return c.rules.Commit(ctx, commit)
	})
}

func (t *tx) Rollback(ctx context.Context) error {
	rollback := func() error { return t.Tx.Rollback(ctx) }
	return t.end(rollback, func() error { return t.checkout.rules.Rollback(ctx, rollback) })
}

// end calls bare if the connector need not know, and otherwise withRules.
func (t *tx) end(bare, withRules func() error) error {
	c := t.checkout
	isBusy, wasClosed := c.hasOpenResult(), t.isClosed()
	t.hasEnded = true
	if t.outermost == nil && !c.isAcquired {
		defer c.release()
	}
	if wasClosed || t.outermost != nil || isBusy {
		defer c.showBusy()()
		return bare()
	}
	if c.isAcquired {
		defer c.finish() // for what the program has written through Conn
	}
	return withRules()
}

func (t *tx) Conn() *pgx.Conn {
	t.checkout.unwrap()
	return t.Tx.Conn()
}

func (t *tx) Prepare(ctx context.Context, name, sql string) (*pgconn.StatementDescription, error) {
	defer t.checkout.showBusy()()
	return t.Tx.Prepare(ctx, name, sql)
}

func (t *tx) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	if t.isClosed() {
		return t.Tx.Exec(ctx, sql, args...)
	}
	return t.checkout.exec(ctx, sql, args)
}

func (t *tx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	if t.isClosed() {
		return t.Tx.Query(ctx, sql, args...)
	}
	return t.checkout.query(ctx, sql, args)
}

func (t *tx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	all, _ := t.Query(ctx, sql, args...) // they have the error
	return firstRow{all}
}

func (t *tx) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) {
	if t.isClosed() {
		return t.Tx.CopyFrom(ctx, table, columns, rows)
	}
	return t.checkout.copyFrom(ctx, table, columns, rows)
}

func (t *tx) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	if _, beginsTx := txOptionsOf(b); t.isClosed() || beginsTx { // pgx refuses both
		return t.Tx.SendBatch(ctx, b)
	}
	return t.checkout.sendBatch(ctx, b)
}
