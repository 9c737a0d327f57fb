package verify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The formats of a rule.
const (
	formatRows     = "rows"     // JSON: an object is a row, an array has rows, anything else is the only column
	formatDocument = "document" // JSON, and so is the only column
	formatBytes    = "bytes"    // the only column as it is
)

// Mismatch is the first place in which a value differs from the database. Long texts are cut.
type Mismatch struct {
	Field    string `json:"field,omitempty"` // empty: the whole value
	Cache    string `json:"cache"`
	Database string `json:"database"`
}

// compare returns nil, nil if a value agrees with the result of its query. An error is a *skip.
func (r *rule) compare(v *Value, res *result) (*Mismatch, error) {
	switch {
	case v.Err != nil:
		return nil, &skip{unreadable, v.Err.Error()}
	case v.notFound() && len(res.rows) == 0:
		return nil, nil
	case v.notFound():
		return &Mismatch{Cache: "not found", Database: countRows(len(res.rows))}, nil
	case r.Version != nil && *r.Version != v.layout():
		return nil, &skip{otherVersion, fmt.Sprintf("the value has version %d, the rule %d", v.layout(), *r.Version)}
	}
	data, err := v.plain()
	if err != nil {
		return nil, &skip{unreadable, err.Error()}
	}
	var cached any = rawBytes(data)
	if r.Format != formatBytes {
		var ok bool
		if cached, ok = parseJSON(data); !ok {
			return nil, &skip{unreadable, `not JSON; plain text needs format = "bytes"`}
		}
	}
	list, isList := cached.([]any)
	switch {
	case r.Format == formatRows && isList:
		return r.compareList(list, res)
	case cached == nil && (len(res.rows) != 1 || len(res.columns) != 1): // a nil slice or pointer
		return r.compareList(nil, res)
	case len(res.rows) == 0:
		return &Mismatch{Cache: excerpt(cached), Database: countRows(0)}, nil
	case len(res.rows) > 1:
		return nil, &skip{otherShape, "the value is no list, and the query returns " + countRows(len(res.rows))}
	}
	return r.compareRow(cached, res.columns, res.rows[0])
}

func (r *rule) compareList(list []any, res *result) (_ *Mismatch, skipped error) {
	if len(list) != len(res.rows) {
		return &Mismatch{Cache: countRows(len(list)), Database: countRows(len(res.rows))}, nil
	}
	for i, row := range res.rows {
		m, err := r.compareRow(list[i], res.columns, row)
		if m != nil {
			m.Field = strings.TrimSuffix(fmt.Sprintf("[%d].%s", i, m.Field), ".")
			return m, nil
		}
		skipped = cmp.Or(skipped, err)
	}
	return nil, skipped
}

// compareRow reports a column that differs even if another one cannot be compared.
func (r *rule) compareRow(cached any, columns []string, row []any) (_ *Mismatch, skipped error) {
	if _, isObject := cached.(map[string]any); !isObject || r.Format != formatRows {
		if len(row) != 1 {
			return nil, &skip{otherShape, fmt.Sprintf("the value needs one column, and the query returns %d", len(row))}
		}
		if r.Format == formatDocument {
			cached = document{cached}
		}
		return compareCell("", cached, row[0])
	}
	for i, column := range columns {
		switch value, ok := field(cached, column); {
		case ok:
			m, err := compareCell(column, value, row[i])
			if m != nil {
				return m, nil
			}
			skipped = cmp.Or(skipped, err)
		case !r.OmitEmpty:
			skipped = &skip{otherShape, fmt.Sprintf("the value has no field %q: rename the column with AS, or set omitempty", column)}
		case !isEmpty(row[i]):
			return &Mismatch{column, "omitted", excerpt(row[i])}, nil
		}
	}
	return nil, skipped
}

func compareCell(name string, cached, cell any) (*Mismatch, error) {
	switch same, ok := equal(cached, cell); {
	case !ok:
		return nil, &skip{otherShape, fmt.Sprintf("%s: %s and %s are of different types", cmp.Or(name, "the value"), excerpt(cached), excerpt(cell))}
	case !same:
		return &Mismatch{name, excerpt(cached), excerpt(cell)}, nil
	}
	return nil, nil
}

// field finds the field for a column. Case and underscores count only if they must, so unit_price finds UnitPrice. A dot leads into
// a nested object.
func field(value any, column string) (any, bool) {
	object, _ := value.(map[string]any)
	if v, ok := object[column]; ok || value == nil {
		return v, true
	}
	first, rest, nested := strings.Cut(column, ".")
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if !strings.EqualFold(strings.ReplaceAll(name, "_", ""), strings.ReplaceAll(first, "_", "")) {
			continue
		}
		if nested {
			return field(object[name], rest)
		}
		return object[name], true
	}
	return nil, false
}

func countRows(n int) string {
	switch n {
	case 0:
		return "no row"
	case 1:
		return "1 row"
	}
	return fmt.Sprintf("%d rows", n)
}
