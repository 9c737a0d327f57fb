package pgxfence

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/client/sqlfence/internal/batch"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

// Query is sqlfence.Query for pgx, and the recommended loader. It reads one row with one statement:
//
//	products := cache.New(c, "product", pgxfence.Query[int64](fence,
//		"SELECT name, cents FROM product WHERE id = $1", pgx.RowToStructByPos[Product]))
//
// The id is the statement's parameter. A struct with only exported fields gives a parameter for each, so struct{} gives none.
// The loader returns the first row, or pgx.ErrNoRows. scan must only convert the row: it may run in another goroutine, and twice.
//
// A load takes one round trip on the primary. Concurrent loads of quick statements may share a trip, each in its own transaction.
// They do not if the pool has a tracer, PrepareConn or BeforeAcquire, which need each caller's context.
//
// It has the guarantees of [Load], with one exception: a table that only a STABLE or IMMUTABLE function reads, also in a policy, can
// look empty while a migration rewrites it. Use Load for such a statement.
func Query[K, V any](f *Fence, statement string, scan pgx.RowToFunc[V]) func(context.Context, K) (V, error) {
	q := newQuery(strings.Clone(statement))
	firstRow := collectorOf(scan, func(V) bool { return true })
	return typed.WithStatement(essenceOf(statement), func(ctx context.Context, id K) (first V, err error) {
		rows, err := rowsOf[V](ctx, f, q, requestOfOne(id, q.takesSeveral, firstRow))
		if err != nil {
			return first, err
		}
		if len(rows) == 0 {
			return first, pgx.ErrNoRows
		}
		return rows[0], nil
	})
}

// QueryList is [Query] for all rows of the statement. Without rows, the list is nil.
func QueryList[K, V any](f *Fence, statement string, scan pgx.RowToFunc[V]) func(context.Context, K) ([]V, error) {
	q := newQuery(strings.Clone(statement))
	allRows := collectorOf(scan, nil)
	return typed.WithStatement(essenceOf(statement), func(ctx context.Context, id K) ([]V, error) {
		return rowsOf[V](ctx, f, q, requestOfOne(id, q.takesSeveral, allRows))
	})
}

func essenceOf(statement string) string { return sqltext.Parse(statement, sqltext.Postgres).Essence() }

// QueryBatch is [Query] for cache.NewBatch, with the rules of sqlfence.QueryBatch. The parameter is the array of ids, and the
// function id returns the id of a row:
//
//	products := cache.NewBatch(c, "product", pgxfence.QueryBatch(fence,
//		"SELECT id, name FROM product WHERE id = ANY($1)", pgx.RowToStructByPos[Product], func(p Product) int64 { return p.ID }))
func QueryBatch[K comparable, V any](f *Fence, statement string, scan pgx.RowToFunc[V], id func(row V) K) func(context.Context, []K) (map[K]V, error) {
	statement = strings.Clone(statement)
	form, err := sqltext.Parse(statement, sqltext.Postgres).Batch()
	if err == nil && form.Form == sqltext.List {
		err = sqltext.Refusal("IN takes $1 for one value, and gets the array of all ids", sqltext.ArrayCure)
	}
	if err != nil {
		return func(context.Context, []K) (map[K]V, error) { return nil, err }
	}
	q := newQuery(statement)
	scan = batch.Recovering(scan)
	source := batch.Source[K, V]{ID: id, Text: form, IsBusy: pgsql.Busy}
	source.Read = func(ctx context.Context, ids []K, isLast func(V) bool) ([]V, error) {
		return rowsOf[V](ctx, f, q, requestOfMany(ids, collectorOf(scan, isLast)))
	}
	if form.Form == sqltext.Array {
		return typed.WithStatement(essenceOf(statement), source.Load)
	}
	var parameter pgsql.ArrayCheck
	return typed.WithStatement(essenceOf(statement), func(ctx context.Context, ids []K) (map[K]V, error) {
		if err := parameter.Check(ctx, statement, f.readSession); err != nil {
			return nil, err
		}
		return source.Load(ctx, ids)
	})
}

// readSession is a pgsql.ReadFunc.
func (f *Fence) readSession(ctx context.Context, fn func(pgsql.Session) error) error {
	return f.read(ctx, true, func(_ context.Context, tx *readTx) error { return fn(tx.session()) })
}
