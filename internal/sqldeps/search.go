package sqldeps

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// These limit the markers of a lookup, and the rows that a probe reads. Beyond them, a substitute or the table's marker stands in.
const maxValues, maxProbed = 100, 1000

// Search finds the markers of one run of a statement, in steps. The caller must read those of each step before the next, and all before it
// runs the statement:
//
//	1: a probe finds the order's customer 64. 2: W gives the order to 65. 3: the order's marker is read. 4: a change of 65 is never seen.
type Search struct {
	*Statement
	args   []any
	room   int                  // for markers of rows
	values map[*lookup][]string // nil for all rows
	found  map[string]bool
	// unspelled holds the remaining substitutes of lookups that have failed, where the first one has
	// arguments that only the server can spell.
	unspelled [][]*lookup
}

// Search begins one, and returns the markers that need no query. It takes those of tables once it has so many of rows. CheckArguments comes first.
func (s *Statement) Search(args []any, room int) (_ *Search, markers []string) {
	search := &Search{Statement: s, args: args, room: room, values: make(map[*lookup][]string), found: make(map[string]bool)}
	for _, t := range s.Tables {
		if t.Whole != "" {
			markers = search.addMarker(markers, t.Marker)
		}
	}
	for _, l := range s.lookups {
		if values, ok := search.plainValues(l); ok && l.probe.from == nil {
			markers = search.settle(markers, l, values)
		}
	}
	return search, markers
}

// Done reports whether all markers are found.
func (s *Search) Done() bool { return len(s.values) == len(s.lookups) && len(s.unspelled) == 0 }

// Next returns the markers of the next step. Each query passes through complete, and must then get a new snapshot on the primary.
func (s *Search) Next(ctx context.Context, tx Session, complete func(query string) string, known Probed) (markers []string, _ error) {
	read := maps.Clone(s.values)
	for _, l := range s.lookups {
		from, ready := read[l.probe.from]
		if _, done := read[l]; done || l.probe.from != nil && !ready {
			continue
		}
		var values []string
		var err error
		switch {
		case l.probe.from == nil:
			query, args := s.spellingQuery(l)
			values, err = queryValues(ctx, tx, query, complete, args...)
		case len(from) > 0:
			values, err = s.probe(ctx, tx, &l.probe, from, complete, known)
		default:
			values = from // no rows, or all
		}
		if err != nil {
			return nil, err
		}
		markers = s.settle(markers, l, values)
	}
	for len(s.unspelled) > 0 {
		l, rest := s.unspelled[0][0], s.unspelled[0][1:]
		s.unspelled = s.unspelled[1:]
		query, args := s.spellingQuery(l)
		values, err := queryValues(ctx, tx, query, complete, args...)
		if err != nil {
			return nil, err
		}
		markers = s.cover(markers, l, s.selection(l, values), rest)
	}
	return markers, nil
}

// Probed has the results of the probes that have run after the markers of the earlier steps had the values that they have now.
type Probed interface {
	Get(probe string) ([]string, bool)
	Put(probe string, values []string)
}

func (s *Search) probe(ctx context.Context, tx Session, p *probe, from []string, complete func(string) string, known Probed) ([]string, error) {
	query, args := p.queryOfOne, []any{from[0]}
	if len(from) > 1 {
		query, args[0] = p.query, arrayOf(from)
	}
	for _, n := range p.parameters {
		args = append(args, s.args[n-1])
	}
	name := query
	for _, arg := range args {
		switch arg := unwrap(arg); arg.(type) {
		case nil, bool, int, int32, int64, string:
			name += fmt.Sprintf(" %#v", arg)
		default: // only the driver knows its meaning
			return queryValues(ctx, tx, query, complete, args...)
		}
	}
	if values, ok := known.Get(name); ok {
		return slices.Clone(values), nil
	}
	values, err := queryValues(ctx, tx, query, complete, args...)
	if err == nil {
		known.Put(name, slices.Clone(values))
	}
	return values, err
}

// queryValues returns the values that are not NULL, or nil if there are too many rows.
func queryValues(ctx context.Context, tx Session, query string, complete func(string) string, args ...any) ([]string, error) {
	values, rows := []string{}, 0
	var value sql.NullString
	err := tx.Query(ctx, complete(fmt.Sprint(query, " LIMIT ", maxProbed+1)), args, []any{&value}, func() {
		rows++
		if value.Valid {
			values = append(values, value.String)
		}
	})
	if rows > maxProbed {
		return nil, err
	}
	return values, err
}

// settle notes the values of a lookup, and appends their markers.
func (s *Search) settle(markers []string, l *lookup, values []string) []string {
	s.values[l] = s.selection(l, values)
	return s.cover(markers, l, s.values[l], l.otherwise)
}

// cover appends the markers for the selected values of a lookup. If selected is nil, it tries the
// substitutes in turn, and finally takes the marker of the whole table.
func (s *Search) cover(markers []string, l *lookup, selected []string, substitutes []*lookup) []string {
	if s.found[l.table.Marker] || selected == nil && len(substitutes) == 0 {
		return s.addMarker(markers, l.table.Marker)
	}
	if selected == nil {
		next := substitutes[0]
		values, isPlain := s.plainValues(next)
		if !isPlain && !(next.optional && isNull(s.args[next.parameters[0]-1])) { // a missing filter is not worth a query
			s.unspelled = append(s.unspelled, substitutes)
			return markers
		}
		return s.cover(markers, next, s.selection(next, values), substitutes[1:])
	}
	for _, value := range selected {
		markers = s.addMarker(markers, l.column.Marker(l.table.Marker, []byte(value)))
	}
	s.room -= len(selected)
	return markers
}

// isNull reports whether an argument is probably sent as NULL, because it contains no text or number.
func isNull(arg any) bool {
	for range Leaves(arg) {
		return false
	}
	return true
}

// selection returns the distinct values of a lookup with its constants, or nil if they do not stand for its rows.
func (s *Search) selection(l *lookup, values []string) []string {
	if values == nil || l.optional && !given(values) {
		return nil
	}
	values = append(slices.Clip(values), l.constants...)
	slices.Sort(values)
	values = slices.Compact(values)
	if len(values) > min(maxValues, s.room) || slices.ContainsFunc(values, func(v string) bool {
		return !s.spellsAsTheLog(v) || l.column.Type == binary && !strings.HasPrefix(v, `\x`) // that depends on bytea_output
	}) {
		return nil
	}
	return values
}

func (s *Search) addMarker(markers []string, marker string) []string {
	if s.found[marker] {
		return markers
	}
	s.found[marker] = true
	return append(markers, marker)
}

// spellsAsTheLog reports whether the database stores a text with the same bytes. All its encodings agree on ASCII.
func (s *Statement) spellsAsTheLog(text string) bool {
	return s.utf8 || !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

var canonicalUUID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// plainValues spells the arguments of a lookup, if they are of types that every driver sends as they are.
func (s *Search) plainValues(l *lookup) (values []string, ok bool) {
	values, spelling := []string{}, l.column.spelling()
	for _, n := range l.parameters {
		var more []string
		var numbers, array bool
		switch arg := unwrap(s.args[n-1]).(type) {
		case nil:
			continue
		case []byte:
			if s.types[n-1] != binary {
				return nil, false
			}
			values = append(values, `\x`+hex.EncodeToString(arg))
			continue
		case int:
			more, numbers = decimals(arg), true
		case int32:
			more, numbers = decimals(arg), true
		case int64:
			more, numbers = decimals(arg), true
		case []int:
			more, numbers, array = decimals(arg...), true, true
		case []int32:
			more, numbers, array = decimals(arg...), true, true
		case []int64:
			more, numbers, array = decimals(arg...), true, true
		case string:
			more = []string{arg}
		case []string:
			more, array = arg, true
		default:
			return nil, false
		}
		if numbers != (spelling == integers) || spelling == binary || array != strings.HasSuffix(s.types[n-1], "[]") ||
			spelling == uuids && slices.ContainsFunc(more, func(text string) bool { return !canonicalUUID.MatchString(text) }) {
			return nil, false
		}
		values = append(values, more...)
	}
	return values, true
}

// unwrap returns the value inside the usual types of optional arguments.
func unwrap(arg any) any {
	switch arg.(type) {
	case *int, *int32, *int64, *string, sql.NullInt32, sql.NullInt64, sql.NullString:
		arg, _ = driver.DefaultParameterConverter.ConvertValue(arg) // it knows these
	}
	return arg
}

func decimals[T int | int32 | int64](numbers ...T) []string {
	all := make([]string, len(numbers))
	for i, n := range numbers {
		all[i] = strconv.FormatInt(int64(n), 10)
	}
	return all
}

// spellingQuery lets the server spell all other arguments. Only the driver knows what it makes of them, and only the server that "007" is 7.
func (s *Search) spellingQuery(l *lookup) (query string, args []any) {
	var arrays []string
	for _, n := range l.parameters {
		args = append(args, s.args[n-1])
		text := fmt.Sprintf("$%d::%s", len(args), s.types[n-1])
		if !strings.HasSuffix(text, "[]") {
			text = "ARRAY[" + text + "]"
		}
		arrays = append(arrays, "("+text+")::text[]")
	}
	return "SELECT value FROM unnest(" + strings.Join(arrays, " || ") + ") value", args
}

var inQuotes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// arrayOf returns the literal of an array that is not empty.
func arrayOf(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = `"` + inQuotes.Replace(v) + `"`
	}
	return "{" + strings.Join(quoted, ",") + "}"
}
