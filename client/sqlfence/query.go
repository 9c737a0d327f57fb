package sqlfence

import (
	"context"
	"database/sql"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Query returns a loader for cache.New that reads one row with one statement. It is the recommended loader:
//
//	products := cache.New(c, "product", sqlfence.Query[int64](fence,
//		"SELECT name, cents FROM product WHERE id = $1", sqlfence.RowTo[Product]))
//
// The id is the statement's parameter. A struct with only exported fields gives a parameter for each, so struct{} gives none.
// scan converts the current row. The loader returns the first row, or sql.ErrNoRows.
//
// It has the guarantees of [Load], with one exception on PostgreSQL: a table that only a STABLE function reads, also in a policy,
// can look empty while a migration rewrites it. Use Load for such a statement.
func Query[K, V any](f *Fence, statement string, scan func(*sql.Rows) (V, error)) func(context.Context, K) (V, error) {
	list := QueryList[K](f, statement, scan)
	return func(ctx context.Context, id K) (first V, err error) {
		rows, err := list(ctx, id)
		if err != nil {
			return first, err
		}
		if len(rows) == 0 {
			return first, sql.ErrNoRows
		}
		return rows[0], nil
	}
}

// QueryList is [Query] for all rows of the statement. Without rows, the list is nil.
func QueryList[K, V any](f *Fence, statement string, scan func(*sql.Rows) (V, error)) func(context.Context, K) ([]V, error) {
	return func(ctx context.Context, id K) ([]V, error) {
		return queryRows(ctx, f, statement, rules.Arguments(id), scan)
	}
}

// QueryBatch is [Query] for cache.NewBatch. The function id returns the id of a row:
//
//	products := cache.NewBatch(c, "product", sqlfence.QueryBatch(fence,
//		"SELECT id, name FROM product WHERE id IN ($1)", sqlfence.RowTo[Product], func(p Product) int64 { return p.ID }))
//
// "IN ($1)" or "IN (?)" gets a parameter for each id. Any other statement gets the slice of ids, if its driver accepts that.
func QueryBatch[K comparable, V any](f *Fence, statement string, scan func(*sql.Rows) (V, error), id func(row V) K) func(context.Context, []K) (map[K]V, error) {
	return func(ctx context.Context, ids []K) (map[K]V, error) {
		if len(ids) == 0 {
			return nil, nil
		}
		expanded, args := expandIn(statement, ids)
		rows, err := queryRows(ctx, f, expanded, args, scan)
		return cache.ByID(rows, id), err
	}
}

var inList = regexp.MustCompile(`(?i)\bIN\s*\(\s*(\$1|\?)\s*\)`)

// expandIn fills the list up to a power of two with its last id, so that a driver prepares few statements.
func expandIn[K any](statement string, ids []K) (string, []any) {
	lists := inList.FindAllStringSubmatch(statement, -1)
	if lists == nil {
		return statement, []any{ids}
	}
	args := make([]any, 1<<bits.Len(uint(len(ids)-1)))
	markers := make([]string, len(args))
	for i := range args {
		args[i] = ids[min(i, len(ids)-1)]
		markers[i] = "$" + strconv.Itoa(i+1)
	}
	if lists[0][1] == "?" {
		markers = slices.Repeat([]string{"?"}, len(args))
		args = slices.Repeat(args, len(lists))
	}
	return inList.ReplaceAllLiteralString(statement, "IN ("+strings.Join(markers, ",")+")"), args
}

func queryRows[V any](ctx context.Context, f *Fence, statement string, args []any, scan func(*sql.Rows) (V, error)) (list []V, err error) {
	err = f.load(ctx, true, func(ctx context.Context, tx Conn) error {
		list = nil
		rows, err := tx.QueryContext(ctx, statement, args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			row, err := scan(rows)
			if err != nil {
				return err
			}
			list = append(list, row)
		}
		return rows.Err()
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}
