// Package sqltext finds out from the text of a loader's statement what its parameters are, whether it writes, and how it takes
// many ids. It knows quotes, comments and parentheses, but no grammar.
package sqltext

import (
	"regexp"
	"slices"
	"strings"
)

// Dialect is a kind of database.
type Dialect int

// MySQL includes MariaDB.
const (
	Postgres Dialect = iota
	MySQL
	SQLite
)

// Statement is the text of a loader, split into tokens.
type Statement struct {
	text    string
	dialect Dialect
	tokens  []token
}

type token struct {
	text        string // in capitals; a quoted one keeps its quotes
	start, end  int
	isParameter bool
	// open is the index of the parenthesis around the token, or -1. A parenthesis is outside of itself.
	open int
}

const (
	word         = `[\pL_][\pL\pN_$]*|[0-9]+`
	plainQuotes  = `'[^']*'|"[^"]*"` // a doubled quote gives two tokens
	backticks    = "`[^`]*`"
	escapedQuote = `'(?:[^'\\]|\\.)*'`
)

// lexers match one token. The first group is one to skip, and the second is a parameter.
var lexers = [...]*regexp.Regexp{
	Postgres: lexer(`--[^\r\n]*`, `\$[0-9]+`, `[eE](?:`+escapedQuote+`)+|`+plainQuotes),
	// MySQL executes the text of a comment that begins with ! or M!.
	MySQL:  lexer(`(?:#|--[ \t])[^\n]*|--\r?\n|/\*M?![0-9]*|/\*.*?\*/`, `\?`, escapedQuote+`|"(?:[^"\\]|\\.)*"|`+backticks),
	SQLite: lexer(`--[^\n]*|/\*.*?\*/`, `\$[0-9]+|\?[0-9]*`, plainQuotes+`|`+backticks+`|\[[^\]]*\]`),
}

func lexer(comment, parameter, quoted string) *regexp.Regexp {
	return regexp.MustCompile(`(?s)^(?:(\s+|` + comment + `)|(` + parameter + `)|` + quoted + `|` + word + `|.)`)
}

// Parse accepts any text, because the database reports what is wrong with it.
func Parse(text string, d Dialect) *Statement {
	s := &Statement{text: text, dialect: d}
	open := -1
	for start := 0; start < len(text); {
		length, skipped, isParameter := d.next(text[start:])
		t := token{start: start, end: start + length, isParameter: isParameter}
		start = t.end
		if skipped {
			continue
		}
		t.text = strings.ToUpper(text[t.start:t.end])
		if t.text == ")" && open >= 0 {
			open = s.tokens[open].open
		}
		t.open = open
		if t.text == "(" {
			open = len(s.tokens)
		}
		s.tokens = append(s.tokens, t)
	}
	return s
}

var dollarQuote = regexp.MustCompile(`^\$(?:[\pL_][\pL\pN_]*)?\$`)

// next describes the first token of a text.
func (d Dialect) next(text string) (length int, skipped, isParameter bool) {
	if d == Postgres && strings.HasPrefix(text, "/*") {
		return nestedCommentLength(text), true, false
	}
	if quote := dollarQuote.FindString(text); d == Postgres && quote != "" {
		_, rest, _ := strings.Cut(text[len(quote):], quote)
		return len(text) - len(rest), false, false
	}
	match := lexers[d].FindStringSubmatch(text)
	return len(match[0]), match[1] != "", match[2] != ""
}

func nestedCommentLength(text string) int {
	depth := 0
	for i := 0; i+1 < len(text); i++ {
		switch text[i : i+2] {
		case "/*":
			depth++
			i++
		case "*/":
			depth--
			i++
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(text)
}

// is reports whether there is a token at i, with one of these texts.
func (s *Statement) is(i int, texts ...string) bool {
	return i >= 0 && i < len(s.tokens) && slices.Contains(texts, s.tokens[i].text)
}

// has reports whether any token has one of these texts.
func (s *Statement) has(texts ...string) bool {
	return slices.ContainsFunc(s.tokens, func(t token) bool { return slices.Contains(texts, t.text) })
}

// parameters returns the indexes of the tokens that are parameters.
func (s *Statement) parameters() (indexes []int) {
	for i, t := range s.tokens {
		if t.isParameter {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// TakesSeveral reports whether the statement needs more than one argument.
func (s *Statement) TakesSeveral() bool {
	all := s.parameters()
	return slices.ContainsFunc(all, func(i int) bool { return !s.is(i, "$1", "?1") && (!s.is(i, "?") || i != all[0]) })
}

// IsName reports whether the text is one word, which pgx takes for the name of a prepared statement.
func (s *Statement) IsName() bool { return !strings.ContainsAny(s.text, " \t\r\n(") }
