package verify

import (
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// arrayToken is a brace, a quoted element or a plain element in the text of a PostgreSQL array.
var arrayToken = regexp.MustCompile(`(?s)[{}]|"(?:\\.|[^"\\])*"|[^{},"]+`)

var escaped = regexp.MustCompile(`(?s)\\(.)`)

// parseArray returns the elements of a PostgreSQL array. Each is nil, a string or, for a further dimension, a []any.
func parseArray(text string) ([]any, bool) {
	if strings.HasPrefix(text, "[") { // the bounds, if an index does not begin at 1
		_, text, _ = strings.Cut(text, "=")
	}
	if !strings.HasPrefix(text, "{") {
		return nil, false
	}
	open := [][]any{nil}
	for _, token := range arrayToken.FindAllString(text, -1) {
		var element any
		switch last := len(open) - 1; {
		case token == "{":
			open = append(open, []any{})
			continue
		case last == 0:
			return nil, false
		case token == "}":
			element, open = open[last], open[:last]
		case token[0] == '"':
			element = escaped.ReplaceAllString(token[1:len(token)-1], "$1")
		case token != "NULL":
			element = token
		}
		open[len(open)-1] = append(open[len(open)-1], element)
	}
	if len(open) != 1 || len(open[0]) != 1 {
		return nil, false
	}
	elements, ok := open[0][0].([]any)
	return elements, ok
}

// equalArray compares a cached list, pgtype.Array or text with an array of PostgreSQL.
func (k jsonKeys) equalArray(cached any, c cell) verdict {
	stored, ok := parseArray(c.text)
	if !ok || c.inner == "BOX" { // only this type separates its elements by semicolons
		return undecided
	}
	list, ok := cached.([]any)
	switch form := cached.(type) {
	case map[string]any:
		list, ok = form["Elements"].([]any)
	case string:
		list, ok = parseArray(form)
	}
	if !ok {
		return undecided
	}
	v := k.equalElements(list, stored, c)
	if flat := flatten(stored); len(flat) == len(list) && slices.ContainsFunc(stored, isList) { // pgx reads all dimensions into one slice
		if whole := k.equalElements(list, flat, c); !slices.ContainsFunc(list, isList) || whole == same {
			return whole
		}
	}
	return v
}

func (k jsonKeys) equalElements(cached, stored []any, array cell) verdict {
	if len(cached) != len(stored) {
		return different
	}
	v := same
	for i, element := range stored {
		switch s := element.(type) {
		case []any:
			list, ok := cached[i].([]any)
			v = min(v, sameIf(ok), k.equalElements(list, s, array))
		case string:
			if cached[i] != s {
				v = min(v, k.equal(cached[i], array.part(s)))
			}
		default:
			null := array.part("")
			null.null = true
			v = min(v, k.equal(cached[i], null))
		}
	}
	return v
}

func isList(value any) bool {
	_, ok := value.([]any)
	return ok
}

func flatten(elements []any) (flat []any) {
	for _, element := range elements {
		if list, ok := element.([]any); ok {
			flat = append(flat, flatten(list)...)
		} else {
			flat = append(flat, element)
		}
	}
	return flat
}

// bound is one end of a range.
type bound struct {
	is    pgtype.BoundType
	value any
}

// rangeText matches a range of numbers or times, whose bounds contain no commas or brackets.
var rangeText = regexp.MustCompile(`([\[(])"?([^,"]*)"?,"?([^\])"]*)"?([\])])`)

func parseRange(text string) (bounds [2]bound, ok bool) {
	if text == "empty" {
		return [2]bound{{is: pgtype.Empty}, {is: pgtype.Empty}}, true
	}
	m := rangeText.FindStringSubmatch(text)
	if m == nil {
		return bounds, false
	}
	end := func(value string, inclusive bool) bound {
		switch {
		case value == "":
			return bound{is: pgtype.Unbounded}
		case inclusive:
			return bound{pgtype.Inclusive, value}
		}
		return bound{pgtype.Exclusive, value}
	}
	return [2]bound{end(m[2], m[1] == "["), end(m[3], m[4] == "]")}, true
}

// equalRange compares a cached pgtype.Range or text with a range of PostgreSQL.
func (k jsonKeys) equalRange(cached any, c cell) verdict {
	text, _ := cached.(string)
	got, okGot := parseRange(text)
	if object, ok := cached.(map[string]any); ok {
		lower, okLower := integerField(object, "LowerType")
		upper, okUpper := integerField(object, "UpperType")
		got, okGot = [2]bound{{pgtype.BoundType(lower), object["Lower"]}, {pgtype.BoundType(upper), object["Upper"]}}, okLower && okUpper
	}
	want, okWant := parseRange(c.text)
	if !okGot || !okWant {
		return undecided
	}
	v := same
	for i := range want {
		if got[i].is != want[i].is {
			return different
		}
		if value, ok := want[i].value.(string); ok {
			v = min(v, k.equal(got[i].value, c.part(value)))
		}
	}
	return v
}

// equalMultirange compares a cached list of ranges or a text with a multirange of PostgreSQL.
func (k jsonKeys) equalMultirange(cached any, c cell) verdict {
	got, ok := cached.([]any)
	if text, _ := cached.(string); strings.HasPrefix(text, "{") {
		for _, r := range rangeText.FindAllString(text, -1) {
			got = append(got, r)
		}
	} else if !ok {
		return undecided
	}
	want := rangeText.FindAllString(c.text, -1)
	if len(got) != len(want) {
		return different
	}
	v := same
	for i, text := range want {
		v = min(v, k.equalRange(got[i], cell{text: text, inner: c.inner}))
	}
	return v
}

// parseHstore parses an hstore of PostgreSQL, and returns nil if text is none.
func parseHstore(text string) map[string]any {
	var pairs pgtype.Hstore
	if pairs.Scan(text) != nil {
		return nil
	}
	object := make(map[string]any)
	for key, value := range pairs {
		object[key] = nil
		if value != nil {
			object[key] = *value
		}
	}
	return object
}

// equalHstore compares a cached map with text, if that is an hstore.
func equalHstore(cached map[string]any, text string) verdict {
	stored := parseHstore(text)
	if stored == nil || text == "" && len(cached) > 0 { // empty text may be anything
		return undecided
	}
	return keysAll.equalJSON(cached, stored)
}
