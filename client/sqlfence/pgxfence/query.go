package pgxfence

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Query is sqlfence.Query for pgx, and the recommended loader. It reads one row with one statement:
//
//	products := cache.New(c, "product", pgxfence.Query[int64](fence,
//		"SELECT name, cents FROM product WHERE id = $1", pgx.RowToStructByPos[Product]))
//
// The id is the statement's parameter. A struct with only exported fields gives a parameter for each, so struct{} gives none.
// The loader returns the first row, or pgx.ErrNoRows. scan must only convert the row: it may run in another goroutine, and twice.
//
// A load takes one round trip on the primary. Loads of a quick statement that wait for a connection share the next trip, unless the
// pool has a tracer, PrepareConn or BeforeAcquire, which need each caller's context.
//
// It has the guarantees of [Load], with one exception: a table that only a STABLE function reads, also in a policy, can look
// empty while a migration rewrites it. Use Load for such a statement.
func Query[K, V any](f *Fence, statement string, scan pgx.RowToFunc[V]) func(context.Context, K) (V, error) {
	list := QueryList[K](f, statement, scan)
	return func(ctx context.Context, id K) (first V, err error) {
		rows, err := list(ctx, id)
		if err != nil {
			return first, err
		}
		if len(rows) == 0 {
			return first, pgx.ErrNoRows
		}
		return rows[0], nil
	}
}

// QueryList is [Query] for all rows of the statement. Without rows, the list is nil.
func QueryList[K, V any](f *Fence, statement string, scan pgx.RowToFunc[V]) func(context.Context, K) ([]V, error) {
	q := &query[V]{fence: f, statement: statement, scan: scan}
	return func(ctx context.Context, id K) (rows []V, err error) {
		args := rules.Arguments(id)
		err = rules.RepeatMigrated(ctx, func(rules.Attempt) error {
			rows, err = q.load(ctx, args)
			return err
		})
		return rows, err
	}
}

// QueryBatch is [Query] for cache.NewBatch. The parameter is the array of ids, and the function id returns the id of a row:
//
//	products := cache.NewBatch(c, "product", pgxfence.QueryBatch(fence,
//		"SELECT id, name FROM product WHERE id = ANY($1)", pgx.RowToStructByPos[Product], func(p Product) int64 { return p.ID }))
func QueryBatch[K comparable, V any](f *Fence, statement string, scan pgx.RowToFunc[V], id func(row V) K) func(context.Context, []K) (map[K]V, error) {
	list := QueryList[[]K](f, statement, scan)
	return func(ctx context.Context, ids []K) (map[K]V, error) {
		rows, err := list(ctx, slices.Clone(ids)) // a shared trip may outlast this call
		return cache.ByID(rows, id), err
	}
}
