package pgxcache

import (
	"context"
	"database/sql/driver"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client/internal/pgxprivate"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// The forms of a call that prevent caching.
var (
	hasOptions = connector.NewObstacle("call form", "the call has a query mode or result formats",
		"set the mode in the configuration of the pool")
	hasRewriter = connector.NewObstacle("call form", "a QueryRewriter of the program changes the statement",
		"pass plain arguments, or pgx.NamedArgs")
	namesPrepared = connector.NewObstacle("call form", "the call names a prepared statement", "pass its text")
)

// call is one statement of the program. It implements connector.Sender.
type call struct {
	arguments // for the connector
	obstacle  *connector.Obstacle

	checkout *checkout
	sql      string // for pgx
	all      []any
}

func (c *checkout) newCall(ctx context.Context, sql string, all []any) *call {
	k := &call{arguments: splitArguments(ctx, sql, all), checkout: c, sql: sql, all: all}
	if len(k.options) > 0 {
		k.obstacle = hasOptions
	}
	return k
}

// resolve finds the text that the server will get, which may depend on the connection.
func (k *call) resolve(ctx context.Context) {
	conn := k.checkout.conn
	if k.rewriter != nil {
		var result rewritten
		result.text, result.values, result.err = k.rewriter.RewriteQuery(ctx, conn, k.text, k.values)
		k.checkout.rules.ForgetSession() // the rewriter has had the connection
		k.all = slices.Concat(k.options, []any{result}, k.values)
		k.text, k.obstacle = result.text, hasRewriter
	}
	if text := pgxprivate.PreparedText(conn, k.text); text != k.text {
		k.text, k.obstacle = text, namesPrepared
	}
}

func (k *call) Send(ctx context.Context, _ []driver.NamedValue) (connector.Rows, error) {
	return k.checkout.send(ctx, k.sql, k.all)
}

func (k *call) forConnector() connector.Call {
	args := make([]driver.NamedValue, len(k.values))
	for i, value := range k.values {
		args[i] = driver.NamedValue{Ordinal: i + 1, Value: value}
	}
	return connector.Call{Text: k.text, Args: args, Sender: k, Obstacle: k.obstacle}
}

func (c *checkout) exec(ctx context.Context, sql string, args []any) (tag pgconn.CommandTag, err error) {
	if !c.prepare(ctx) {
		defer c.showBusy()()
		return c.acquired.Exec(ctx, sql, args...)
	}
	k := c.newCall(ctx, sql, args)
	k.resolve(ctx)
	_, err = c.rules.Exec(ctx, k.text, func() (driver.Result, error) {
		tag, err = c.conn.Exec(ctx, k.sql, k.all...)
		return driver.RowsAffected(tag.RowsAffected()), err
	})
	return tag, err
}

func (c *checkout) copyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (count int64, err error) {
	if !c.prepare(ctx) {
		defer c.showBusy()()
		return c.acquired.CopyFrom(ctx, table, columns, rows)
	}
	_, err = c.rules.Exec(ctx, copyText(table), func() (driver.Result, error) {
		count, err = c.conn.CopyFrom(ctx, table, columns, rows)
		return driver.RowsAffected(count), err
	})
	return count, err
}

// copyText returns a statement with the effects of a call of CopyFrom.
func copyText(table pgx.Identifier) string { return "COPY " + table.Sanitize() + " FROM STDIN" }

func (c *checkout) query(ctx context.Context, sql string, args []any) (pgx.Rows, error) {
	if c.acquired != nil && (ctx.Err() != nil || !c.prepare(ctx)) {
		defer c.showBusy()()
		return c.acquired.Query(ctx, sql, args...)
	}
	defer c.releaseUnlessOpen()
	result, err := c.ask(ctx, c.newCall(ctx, sql, args))
	var sent *sentRows
	if c.acquired != nil && !c.isReleased {
		sent, c.last = c.last, nil
	}
	hit, isHit := result.(*connector.Hit)
	switch {
	case isHit:
		return c.openHit(ctx, hit), nil
	case err == nil && result != connector.Rows(sent):
		return c.openCopy(result, sent), nil
	case err == nil, sent != nil && errors.Is(err, sent.rows.Err()): // pgx leaves this error to the rows
		return c.openPassed(sent), nil
	}
	return failedRows{err: err}, err
}

func (c *checkout) ask(ctx context.Context, k *call) (connector.Rows, error) {
	if c.acquired == nil && k.rewriter == nil && !c.pool.tracerAltersSessions.Load() && c.pool.rules.MayHit(k.text) {
		return c.pool.rules.Query(ctx, c, k.forConnector())
	}
	rules, err := c.Lend(ctx)
	if err != nil {
		return nil, err
	}
	k.resolve(ctx)
	return rules.Query(ctx, k.forConnector())
}
