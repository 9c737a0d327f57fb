package pgxcache

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// conn is the Conn of one load.
type conn struct {
	load *track.Load
	pool *pgxpool.Pool
}

func (c conn) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	c.load.Refuse(track.ErrExec)
	return c.pool.Exec(ctx, sql, args...)
}

func (c conn) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	c.load.Refuse(&sqldeps.Refusal{Reason: "the loader has called SendBatch", Cure: "run one Query, with = ANY ($1) for several ids"})
	return c.pool.SendBatch(ctx, b)
}

func (c conn) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) {
	c.load.Refuse(&sqldeps.Refusal{Reason: "the loader has called CopyFrom", Cure: "a loader must only read"})
	return c.pool.CopyFrom(ctx, table, columns, rows)
}

func (c conn) Query(ctx context.Context, sql string, all ...any) (_ pgx.Rows, err error) {
	a := splitArguments(ctx, sql, all)
	if slices.ContainsFunc(a.options, isDescribeExec) {
		c.load.UseTransactions()
	}
	if a.rewriter != nil {
		c.load.Refuse(&sqldeps.Refusal{Reason: "a QueryRewriter changes the statement", Cure: "pass plain arguments, or pgx.NamedArgs"})
		a.options, a.values = nil, all
	}
	loaded := &loadedRows{load: c.load}
	var fields []pgconn.FieldDescription
	loaded.tracked, err = track.Query(ctx, c.load, a.text, a.values, func(on track.Conn, sql string) (_ track.Source[[][]byte], err error) {
		query := c.pool.Query
		if on != nil {
			query = on.(pooled).conn.Query
		}
		if loaded.sent, err = query(ctx, sql, slices.Concat(a.options, a.values)...); err != nil {
			return nil, err
		}
		fields = slices.Clone(loaded.sent.FieldDescriptions())
		return source{loaded.sent, fields}, nil
	})
	if err != nil {
		return failedRows{err: err}, err
	}
	return &rows{feed: loaded, fields: fields, types: loaded.TypeMap()}, nil
}

func isDescribeExec(option any) bool {
	mode, ok := option.(pgx.QueryExecMode)
	return ok && mode == pgx.QueryExecModeDescribeExec
}

func (c conn) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	all, _ := c.Query(ctx, sql, args...) // they have the error
	return firstRow{all}
}
