package sqltext

import "strings"

// Writes reports whether the text of a statement for MySQL or SQLite shows that it does not only read.
func (s *Statement) Writes() bool {
	for i := range s.tokens {
		begins := i == 0 || s.is(i-1, ";")
		if begins && !s.is(i, "SELECT", "WITH", "VALUES", "TABLE", "(", ";", "CALL", "SET", "SHOW", "EXPLAIN", "DESCRIBE", "DESC", "PRAGMA") {
			return true
		}
		// These follow WITH, or SET STATEMENT. INSERT and REPLACE are also functions.
		mayBegin := s.is(i-1, ")") || s.is(i-1, "FOR") && s.is(0, "SET")
		if mayBegin && (s.is(i, "UPDATE", "DELETE") || s.is(i, "INSERT", "REPLACE") && s.is(i+1, "INTO", "OR", "IGNORE")) {
			return true
		}
	}
	return false
}

// IsSelect reports whether the statement begins as a query.
func (s *Statement) IsSelect() bool { return s.is(0, "SELECT", "WITH", "(") }

// WithoutLocks returns the text without FOR UPDATE and its options.
func (s *Statement) WithoutLocks() string {
	var text strings.Builder
	done := 0
	for i, t := range s.tokens {
		if t.start < done || !s.is(i, "FOR") || !s.is(i+1, "UPDATE") {
			continue
		}
		text.WriteString(s.text[done:t.start])
		for last := i; last < len(s.tokens) && !s.is(last, ")", ";", "UNION"); last++ {
			done = s.tokens[last].end
		}
	}
	return text.String() + s.text[done:]
}
