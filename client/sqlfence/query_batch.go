package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/client/sqlfence/internal/batch"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

// QueryBatch is [Query] for cache.NewBatch. The function id returns the id of a row:
//
//	products := cache.NewBatch(c, "product", sqlfence.QueryBatch(fence,
//		"SELECT id, name FROM product WHERE id IN ($1)", sqlfence.RowTo[Product], func(p Product) int64 { return p.ID }))
//
// "IN ($1)" or "IN (?)" gets an item for each id, also with a cast or a function around the parameter. On PostgreSQL, the
// parameter may instead be the array of the ids, as in "= ANY($1)". Any other form is refused with client.ErrInvalid.
//
// Each row must belong to one id, and must not depend on the other ids. If the statement shows otherwise, as by an OFFSET,
// it runs for each id alone.
//
// Each id gets the first row that has this id. An integer or a UUID fails if it finds only other rows, so a statement that
// redirects ids needs Query. Any other id may have a spelling that only the database knows, so it otherwise gets the first row that
// is found for it alone.
//
// One statement reads up to 1,024 ids. Further statements ask for the ids that may have a row in another spelling, and find an id or
// a row that causes an error. That id fails alone, but a timeout or a wrong number of columns fails all ids.
func QueryBatch[K comparable, V any](
	f *Fence, statement string, scan func(*sql.Rows) (V, error), id func(row V) K,
) func(context.Context, []K) (map[K]V, error) {
	statement = strings.Clone(statement)
	q := newQuery(f, statement, batch.Recovering(scan))
	form, err := q.statement.Batch()
	hasOneField := len(rules.Arguments(*new(K), false)) == 1
	if err == nil && form.Form == sqltext.List && !hasOneField {
		err = sqltext.Refusal("its ids have several fields", "use Query or Load")
	}
	if err != nil {
		return func(context.Context, []K) (map[K]V, error) { return nil, err }
	}
	source := batch.Source[K, V]{ID: id, Text: form, IsBusy: isBusy}
	list := form
	if form.Form != sqltext.List {
		list = form.AsList()
	}
	source.Read = func(ctx context.Context, ids []K, isLast func(V) bool) ([]V, error) {
		if form.Form == sqltext.Array {
			if array, ok := arrayOf(ids); ok {
				return q.run(ctx, statement, []any{array}, isLast)
			}
		}
		if list == nil || !hasOneField {
			return q.run(ctx, statement, []any{ids}, isLast) // the driver may know the slice
		}
		text, args := list.Expand(listOf(ids))
		return q.run(ctx, text, args, isLast)
	}
	if form.Form != sqltext.Unknown {
		return typed.WithStatement(q.statement.Essence(), source.Load)
	}
	var parameter pgsql.ArrayCheck
	return typed.WithStatement(q.statement.Essence(), func(ctx context.Context, ids []K) (map[K]V, error) {
		if err := parameter.Check(ctx, statement, f.readSession); err != nil {
			return nil, err
		}
		return source.Load(ctx, ids)
	})
}

// readSession is a pgsql.ReadFunc.
func (f *Fence) readSession(ctx context.Context, fn func(pgsql.Session) error) error {
	return f.gate.Read(ctx, true, func(ctx context.Context, begun func()) error {
		return f.d.readOne(ctx, func(tx Conn) error {
			begun()
			return fn(pgSession{tx})
		})
	})
}

func isBusy(err error) bool { return pgsql.Busy(err) || slices.Contains(myBusy, myNumber(err)) }

// listOf fills the list up to a power of two with its last id, so that a driver prepares few statements. Without ids it has NULL.
func listOf[K any](ids []K) []any {
	if len(ids) == 0 {
		return []any{nil}
	}
	values := make([]any, 1<<bits.Len(uint(len(ids)-1)))
	for i := range values {
		values[i] = rules.Arguments(ids[min(i, len(ids)-1)], false)[0]
	}
	return values
}

// arrayOf writes only texts and numbers, and no number with a method String. pgx chooses between those two by the column's type.
func arrayOf[K any](ids []K) (array string, ok bool) {
	elements := make([]*string, len(ids))
	for i, id := range ids {
		args := rules.Arguments(id, false)
		if len(args) != 1 {
			return "", false
		}
		_, isValuer := args[0].(driver.Valuer)
		_, isStringer := args[0].(fmt.Stringer)
		value, _ := driver.DefaultParameterConverter.ConvertValue(args[0]) // nil after an error
		_, isText := value.(string)
		_, isNumber := value.(int64)
		if !isText && (!isNumber || isStringer && !isValuer) {
			return "", false
		}
		elements[i] = new(fmt.Sprint(value))
	}
	return pgsql.ArrayText(elements), true
}
