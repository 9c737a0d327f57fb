package sqltext

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/client"
)

// Form says how a statement of QueryBatch takes its ids.
type Form int

const (
	// List is IN ($1) or IN (?), also with a cast or a function around the parameter.
	List Form = iota
	// Array is ANY($1) or unnest($1).
	Array
	// Unknown is any other use of $1 on PostgreSQL. Only the server knows whether that is an array.
	Unknown
)

// Batch is a statement of QueryBatch.
type Batch struct {
	Form Form
	// Plain means that the statement returns the rows of all ids that have some. A LIMIT, for example, may cut off others.
	Plain bool
	// Mixes says why the row of one id may depend on the other ids. It is empty if the text shows nothing of that kind.
	Mixes string

	s     *Statement
	lists []int // the indexes of their opening parentheses
}

// Refusal returns the error for a statement that QueryBatch cannot serve.
func Refusal(reason, cure string) error {
	return fmt.Errorf("%w: QueryBatch cannot serve this statement, because %s; %s", client.ErrInvalid, reason, cure)
}

// ArrayCure is the fix for a statement that gets an array, and uses it as one value.
const ArrayCure = "write id = ANY($1)"

// Batch returns an error if the statement cannot take the ids.
func (s *Statement) Batch() (*Batch, error) {
	cure := "write id IN (?), and use the parameter nowhere else"
	if s.dialect == Postgres {
		cure = "write id = ANY($1) or, with package sqlfence, id IN ($1)"
	}
	parameters := s.parameters()
	b := &Batch{s: s, Form: Array}
	listed := 0
	for _, i := range parameters {
		list := s.listAround(i)
		switch {
		case !s.is(i, "$1", "?", "?1"):
			return nil, Refusal("it has a second parameter", "use Load")
		case list >= 0 && !s.isOnlyItem(list):
			return nil, Refusal("its list is negated, or has further items", cure)
		case list >= 0:
			listed++
			b.lists = append(b.lists, list)
		case !s.is(i-1, "(") || !s.is(i-2, "ANY", "SOME", "UNNEST"):
			b.Form = Unknown
		}
		b.Mixes = cmp.Or(b.Mixes, s.mixesIDs(i))
	}
	switch {
	case len(parameters) == 0 && s.dialect == Postgres && s.IsName():
		b.Form = Array
	case listed > 0 && listed == len(parameters):
		b.Form = List
		b.lists = slices.Compact(b.lists)
	case listed > 0:
		return nil, Refusal("it has a parameter outside of its list", cure)
	case len(parameters) == 0 || s.dialect != Postgres:
		return nil, Refusal("it has no list of ids", cure)
	}
	if len(parameters) == 1 && b.Form != Unknown {
		isBare := b.Form == Array || s.is(parameters[0]-2, "IN") && s.is(parameters[0]+1, ")")
		b.Plain = isBare && !s.has("LIMIT", "FETCH", "DISTINCT", "GROUP")
	}
	return b, nil
}

func (s *Statement) beginsQuery(open int) bool { return s.is(open+1, "SELECT", "WITH", "VALUES") }

// listAround returns the opening parenthesis of the IN list that has a token, or -1.
func (s *Statement) listAround(i int) int {
	for open := s.tokens[i].open; open >= 0 && !s.beginsQuery(open); open = s.tokens[open].open {
		if s.is(open-1, "IN") {
			return open
		}
	}
	return -1
}

// closing returns the parenthesis that belongs to an opening one, or -1.
func (s *Statement) closing(open int) int {
	for i := open + 1; i < len(s.tokens); i++ {
		if s.tokens[i].open == s.tokens[open].open {
			return i
		}
	}
	return -1
}

func (s *Statement) isOnlyItem(list int) bool {
	hasList := false
	for i := list + 1; i < s.closing(list); i++ {
		hasList = hasList || s.is(i, "IN", "SELECT")
	}
	return !s.hasComma(list) && !hasList && !s.is(list-2, "NOT") && s.closing(list) >= 0
}

// queryOf returns the opening parenthesis of the subquery that has a token, or -1 for the statement itself.
func (s *Statement) queryOf(i int) int {
	open := s.tokens[i].open
	for open >= 0 && !s.beginsQuery(open) {
		open = s.tokens[open].open
	}
	return open
}

// mixesIDs returns why a query around a parameter would make the row of one id depend on the other ids, or "".
func (s *Statement) mixesIDs(parameter int) string {
	for query := s.queryOf(parameter); ; query = s.queryOf(query) {
		aggregates, groups := false, false
		for i := range s.tokens {
			switch {
			case s.queryOf(i) != query:
			case s.is(i, "OFFSET") && s.isPositive(i+1), s.is(i, "LIMIT") && s.isPositive(i+1) && s.is(i+2, ","):
				return "it skips rows of all ids together"
			case s.is(i, "OVER") && s.is(i+1, "(") && s.is(i+2, ")", "ORDER", "ROWS"), s.is(i, "WINDOW") && s.is(i+4, ")", "ORDER", "ROWS"):
				return "its window covers the rows of all ids"
			case s.isAggregate(i):
				aggregates = true
			case s.is(i, "GROUP", "OVER"):
				groups = true
			}
		}
		if aggregates && !groups {
			return "it aggregates the rows of all ids"
		}
		if query < 0 {
			return ""
		}
	}
}

// isAggregate knows the common ones. In SQLite, MIN and MAX with several arguments are none.
func (s *Statement) isAggregate(i int) bool {
	if !s.is(i+1, "(") {
		return false
	}
	if s.is(i, "MIN", "MAX") {
		return !s.hasComma(i + 1)
	}
	return s.is(i, "COUNT", "SUM", "AVG", "GROUP_CONCAT", "JSON_GROUP_ARRAY") || strings.HasSuffix(s.tokens[i].text, "AGG")
}

func (s *Statement) hasComma(open int) bool {
	return slices.ContainsFunc(s.tokens, func(t token) bool { return t.open == open && t.text == "," })
}

func (s *Statement) isPositive(i int) bool {
	if i >= len(s.tokens) {
		return false
	}
	n, _ := strconv.Atoi(s.tokens[i].text) // 0 for any other token
	return n > 0
}

// AsList returns a statement with "IN ($1)" in place of "= ANY($1)", or nil if its parameter has another form.
func (b *Batch) AsList() *Batch {
	s := b.s
	parameters := s.parameters()
	if len(parameters) != 1 {
		return nil
	}
	i := parameters[0]
	if !s.is(i-3, "=") || !s.is(i-2, "ANY") || !s.is(i+1, ")") || s.is(i-4, "<", ">", "!") {
		return nil
	}
	text := s.text[:s.tokens[i-3].start] + " IN " + s.text[s.tokens[i-1].start:]
	list, _ := Parse(text, s.dialect).Batch() // nil after an error
	return list
}

// Expand returns the text and the arguments of a List, with an item for each value.
func (b *Batch) Expand(values []any) (string, []any) {
	s := b.s
	var text strings.Builder
	var args []any
	done := 0
	for _, list := range b.lists {
		item := s.tokens[list+1 : s.closing(list)]
		text.WriteString(s.text[done:item[0].start])
		for n, value := range values {
			if n > 0 {
				text.WriteByte(',')
			}
			done = item[0].start
			for _, t := range item {
				if !t.isParameter {
					continue
				}
				text.WriteString(s.text[done:t.start])
				done = t.end
				if s.dialect == Postgres {
					text.WriteString("$" + strconv.Itoa(n+1))
				} else { // SQLite searches a list for each numbered parameter
					text.WriteByte('?')
					args = append(args, value)
				}
			}
			text.WriteString(s.text[done:item[len(item)-1].end])
			done = item[len(item)-1].end
		}
	}
	text.WriteString(s.text[done:])
	if s.dialect == Postgres {
		args = values
	}
	return text.String(), args
}
