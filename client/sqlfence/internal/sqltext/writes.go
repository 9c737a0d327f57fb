package sqltext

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

// CallsProcedure reports whether the statement is a CALL.
func (s *Statement) CallsProcedure() bool { return s.is(0, "CALL") }

// LocksRows reports whether the statement has FOR UPDATE.
func (s *Statement) LocksRows() bool {
	for i := range s.tokens {
		if s.is(i, "FOR") && s.is(i+1, "UPDATE") {
			return true
		}
	}
	return false
}
