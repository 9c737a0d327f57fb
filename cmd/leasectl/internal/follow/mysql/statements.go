package mysql

import (
	"regexp"
	"slices"
	"strings"
)

// reach is all that a statement can have changed. It may have more names than that, such as keywords and columns.
type reach struct {
	tables    []tableName
	databases []string
	newView   tableName // which a later statement may change
}

// maxStatement limits the time for reading one.
const maxStatement = 64 << 10

const literal = `(?:\d+|'[\w :.-]*')`

var (
	// housekeeping matches the writes that Amazon RDS logs as statements. They have only literals, and the database mysql cannot have triggers.
	housekeeping = regexp.MustCompile(`(?i)^(?:INSERT INTO mysql\.(rds_\w+) ?\([\w, ]+\) VALUES ?\(` + literal + `(?:, ?` + literal + `)*\)` +
		`(?: ON DUPLICATE KEY UPDATE \w+ ?= ?` + literal + `)?|DELETE FROM mysql\.(rds_\w+)(?: WHERE \w+ ?= ?` + literal + `)?)$`)
	timeLimit = regexp.MustCompile(`(?i)^SET STATEMENT max_statement_time ?= ?\d+ FOR `)
)

// reachOf returns the tables that a logged statement can have changed. It returns false for a statement that may have changed
// anything. That includes all other writes, because a trigger, a view or a function can lead them to any table. schema is the default
// database.
func reachOf(text, schema string) (_ reach, known bool) {
	if len(text) > maxStatement {
		return reach{}, false
	}
	text = timeLimit.ReplaceAllString(text, "")
	if m := housekeeping.FindStringSubmatch(text); m != nil {
		return reach{tables: []tableName{{"mysql", m[1] + m[2]}}}, true
	}
	tokens := tokenize(text, schema)
	switch {
	case len(tokens) < 2 || !sure(tokens[:2]):
	case tokens[0].is("GRANT", "REVOKE"), tokens[0].is("FLUSH") && indexOf(tokens, "TABLE", "TABLES") < 0:
		return reach{}, true
	case tokens[0].is("TRUNCATE", "FLUSH"), tokens[0].is("ANALYZE", "OPTIMIZE", "REPAIR") && tokens[1].is("TABLE", "TABLES"): // ANALYZE UPDATE writes
		return named(tokens), sure(tokens)
	case tokens[0].is("CREATE", "ALTER", "DROP", "RENAME"):
		return reachOfDDL(tokens)
	}
	return reach{}, false
}

func reachOfDDL(tokens []token) (_ reach, known bool) {
	at := kindAt(tokens)
	if at < 0 || !sure(tokens[:at+1]) {
		return reach{}, false
	}
	verb, kind, rest := tokens[0], tokens[at], tokens[at+1:]
	for len(rest) > 0 && rest[0].is("IF", "NOT", "EXISTS") {
		rest = rest[1:]
	}
	isNew := verb.is("CREATE") && !tokens[1].is("OR") // a loader may use a view or a routine that exists
	switch {
	case kind.is("USER", "ROLE", "EVENT", "TRIGGER"): // what these write later is logged then
		return reach{}, true
	case kind.is("FUNCTION", "PROCEDURE"):
		return reach{}, isNew
	case kind.is("VIEW") && len(rest) > 0:
		return reach{newView: rest[0].name}, isNew && sure(rest[:1]) && indexOf(rest, ".") != 1
	case len(rest) == 0 || !sure(rest):
		return reach{}, false
	case kind.is("DATABASE", "SCHEMA"): // ALTER may omit the name, but changes no row
		return reach{databases: []string{rest[0].name.name}}, true
	case kind.is("TABLE") && verb.is("CREATE"):
		return named(rest[:1]), !hasQuery(rest)
	case kind.is("TABLE") && verb.is("ALTER") && indexOf(rest, "RENAME", "TABLE") < 0: // a partition can be exchanged with a second table
		return named(rest[:1]), true
	}
	return named(rest), kind.is("TABLE", "TABLES", "INDEX")
}

// kindAt returns the place of the word that says what DDL is about, or -1.
func kindAt(tokens []token) int {
	for i := 1; i < len(tokens); i++ {
		switch {
		case tokens[i].is("=", "@"):
			i++
		case !tokens[i].is("OR", "REPLACE", "TEMPORARY", "ONLINE", "IGNORE", "UNIQUE", "FULLTEXT", "SPATIAL", "ALGORITHM", "DEFINER", "SQL", "SECURITY", "INVOKER"):
			return i
		}
	}
	return -1
}

// hasQuery reports whether a new table is filled by a query, which may call a function that writes.
func hasQuery(definition []token) bool {
	for i, t := range definition {
		boundsPartition := t.is("VALUES") && indexOf(definition[i+1:], "LESS", "IN") == 0
		if t.is("SELECT", "TABLE", "VALUES") && !boundsPartition {
			return true
		}
	}
	return false
}

func named(tokens []token) (r reach) {
	for _, t := range tokens {
		r.tables = append(r.tables, t.name)
	}
	return r
}

func (r reach) includes(table tableKey) bool {
	return slices.ContainsFunc(r.tables, func(n tableName) bool { return n.key() == table }) ||
		slices.ContainsFunc(r.databases, func(name string) bool { return strings.EqualFold(name, table.schema) })
}
