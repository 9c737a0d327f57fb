package verify

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// rule compares values as a rule of the mapping says.
type rule mapping.Rule

// Mismatch is the first place in which a value differs from the database. Long texts are cut.
type Mismatch struct {
	Field    string `json:"field,omitempty"` // empty: the whole value
	Cache    string `json:"cache"`
	Database string `json:"database"`
}

// compare compares a value with the result of its query, and returns nil, nil if they agree. An error is a *skip.
func (r *rule) compare(v *Value, res *result) (*Mismatch, error) {
	switch {
	case v.Err != nil:
		return nil, &skip{unreadable, v.Err.Error()}
	case v.notFound() && len(res.rows) == 0:
		return nil, nil
	case v.notFound():
		return &Mismatch{Cache: "not found", Database: countRows(len(res.rows))}, nil
	case r.Version != nil && *r.Version != v.layout():
		return nil, &skip{otherVersion, fmt.Sprintf("the value has version %d, but the rule has version %d", v.layout(), *r.Version)}
	}
	data, err := v.plain()
	if err != nil {
		return nil, &skip{unreadable, err.Error()}
	}
	var cached any = string(data)
	if r.Format != mapping.FormatBytes {
		var ok bool
		if cached, ok = parseJSON(data); !ok {
			return nil, &skip{unreadable, `not JSON; plain text needs format = "bytes"`}
		}
	}
	list, _ := cached.([]any)
	switch {
	case r.Format == mapping.FormatRows && isList(cached) && len(res.rows) == 1 && len(res.columns) == 1:
		return r.compareListOrCell(list, res)
	case r.Format == mapping.FormatRows && isList(cached):
		return r.compareList(list, res)
	case cached == nil && (len(res.rows) != 1 || len(res.columns) != 1): // a nil slice or pointer
		return r.compareList(nil, res)
	case len(res.rows) == 0:
		return &Mismatch{Cache: excerpt(cached), Database: countRows(0)}, nil
	case len(res.rows) > 1:
		return nil, &skip{otherShape, "the value is not a list, but the query returns " + countRows(len(res.rows))}
	}
	return r.compareRow(cached, res.columns, res.rows[0])
}

// compareListOrCell compares a list with a result of one cell. The list may be the rows, or the cell itself: an array, or decoded JSON.
func (r *rule) compareListOrCell(list []any, res *result) (*Mismatch, error) {
	c := res.rows[0][0]
	m, err := r.compareList(list, res)
	whole := jsonKeys(r.JSONKeys).equal(list, c)
	switch {
	case m == nil && err == nil, whole == same:
		return nil, nil
	case !c.holdsList():
		return m, err
	case len(list) > 0 && isObject(list[0]):
		if _, isRow := field(list[0], res.columns[0]); isRow {
			return m, err
		}
	case err != nil && isList(list[0]): // only a list of one element has an error
		return nil, err
	}
	return outcome(whole, "", list, c)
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
func (r *rule) compareRow(cached any, columns []string, row []cell) (*Mismatch, error) {
	if !isObject(cached) || r.Format != mapping.FormatRows {
		if len(row) != 1 {
			return nil, &skip{otherShape, fmt.Sprintf("the value needs one column, but the query returns %d", len(row))}
		}
		return outcome(r.equalWhole(cached, row[0]), "", cached, row[0])
	}
	m, err := r.compareFields(cached, columns, row)
	if len(row) > 1 || m == nil && err == nil {
		return m, err
	}
	// The object may not be a row, but the value of the only column: decoded JSON, or a type such as sql.NullString.
	_, hasField := field(cached, columns[0])
	whole, isCell := jsonKeys(r.JSONKeys).equal(cached, row[0]), looksLike(cached.(map[string]any), row[0])
	switch {
	case whole == same && (isCell || !hasField):
		return nil, nil
	case isCell && (!hasField || whole == undecided && row[0].object() != nil):
		return outcome(whole, "", cached, row[0])
	}
	return m, err
}

// looksLike reports whether a cached object has a field that it would have if it were the value of a cell.
func looksLike(cached map[string]any, c cell) bool {
	for name := range c.object() {
		if _, ok := field(cached, name); ok {
			return true
		}
	}
	return cached["Valid"] != nil || c.kind == kindNetwork && cached["Mask"] != nil
}

func (r *rule) compareFields(cached any, columns []string, row []cell) (_ *Mismatch, skipped error) {
	for i, column := range columns {
		switch value, ok := field(cached, column); {
		case ok:
			m, err := outcome(jsonKeys(r.JSONKeys).equal(value, row[i]), column, value, row[i])
			if m != nil {
				return m, nil
			}
			skipped = cmp.Or(skipped, err)
		case !r.OmitEmpty:
			skipped = &skip{otherShape, fmt.Sprintf("the value has no field %q: rename the column with AS, or set omitempty", column)}
		case !isOmitted(row[i]):
			return &Mismatch{column, "omitted", row[i].String()}, nil
		}
	}
	return nil, skipped
}

// equalWhole compares a whole cached value with the only column.
func (r *rule) equalWhole(cached any, c cell) verdict {
	switch {
	case r.Format == mapping.FormatBytes:
		return r.equalRaw(cached.(string), c)
	case r.Format == mapping.FormatDocument && (c.kind == kindText || c.kind == kindBytes) && json.Valid([]byte(c.text)):
		c.kind = kindJSON
	}
	return jsonKeys(r.JSONKeys).equal(cached, c)
}

// equalRaw compares a cached value of the format bytes with a cell.
func (r *rule) equalRaw(cached string, c cell) verdict {
	if cached == c.text {
		return same
	}
	v := different
	if value, ok := parseJSON([]byte(cached)); ok { // the typed cache has encoded a string, or compacted a json.RawMessage
		stored, isJSON := parseJSON([]byte(c.text))
		v = undecidedIf(value == c.text || isJSON && keysAll.equalJSON(value, stored) == same)
	}
	switch {
	case c.null, c.kind == kindText, c.kind == kindBytes:
		return v
	case c.kind == kindUUID && len(cached) == 16:
		cached = formatUUID(cached)
	}
	return max(v, jsonKeys(r.JSONKeys).equal(cached, c))
}

// outcome turns a verdict into the results of compare. name is empty for the whole value.
func outcome(v verdict, name string, cached any, c cell) (*Mismatch, error) {
	switch v {
	case different:
		return &Mismatch{name, excerpt(cached), c.String()}, nil
	case undecided:
		detail := fmt.Sprintf("%s: cannot tell whether %s is a form of %s", cmp.Or(name, "the value"), excerpt(cached), c)
		if stored, ok := parseJSON([]byte(c.text)); ok && keysSome.equalJSON(cached, stored) == same {
			detail += `; the keys or nulls differ: set json_keys = "all" or "some"`
		}
		return nil, &skip{otherShape, detail}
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
		if !similarNames(name, first) {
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
