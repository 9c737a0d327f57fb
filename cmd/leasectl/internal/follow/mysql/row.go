package mysql

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// layout has the columns of an event. Their names and signs come with it, so they are those of the time of the change.
type layout struct {
	*table
	names  []string
	labels map[int][]string // of the enums
}

func newLayout(t *table, m *replication.TableMapEvent) *layout {
	return &layout{table: t, names: m.ColumnNameString(), labels: m.EnumStrValueMap()}
}

// row is a follow.Row.
type row struct {
	*layout
	values  []any
	skipped []int // the columns that a minimal image lacks
	before  *row  // of the new image of an UPDATE, which may lack what has not changed
}

// place returns the index of a column in the row's image, or -1 if the image lacks it.
func (r *row) place(column string) int {
	i := slices.IndexFunc(r.names, func(name string) bool { return strings.EqualFold(name, column) })
	if i >= len(r.values) || slices.Contains(r.skipped, i) {
		return -1
	}
	return i
}

// differs reports whether an UPDATE may have changed a column.
func (r *row) differs(before *row, column string) bool {
	now, was := r.place(column), before.place(column)
	if now < 0 {
		return !slices.ContainsFunc(r.names, func(name string) bool { return strings.EqualFold(name, column) })
	}
	return was < 0 || !reflect.DeepEqual(r.values[now], before.values[was])
}

// Text implements follow.Row.
func (r *row) Text(wanted mapping.Column) (text []byte, logged bool) {
	i, c := r.place(wanted.Name), r.columns[wanted]
	if i < 0 && r.before != nil && !r.replaces {
		return r.before.Text(wanted)
	} else if i < 0 {
		return nil, false
	}
	switch v := reflect.ValueOf(r.values[i]); {
	case !v.IsValid():
		return nil, true
	case r.labels[i] != nil && v.CanInt():
		text = []byte{}
		if v.Int() >= 1 && v.Int() <= int64(len(r.labels[i])) { // 0 is the empty text
			text = []byte(r.labels[i][v.Int()-1])
		}
	case v.CanInt():
		return strconv.AppendInt(nil, v.Int(), 10), true
	case v.CanUint():
		return strconv.AppendUint(nil, v.Uint(), 10), true
	case v.Kind() == reflect.String:
		text = append([]byte{}, v.String()...)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		text = append([]byte{}, v.Bytes()...)
	default:
		return nil, false
	}
	return c.spell(text), true
}
