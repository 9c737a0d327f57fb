package sqldeps

import (
	"fmt"
	"strings"
)

// A statement whose result is cached must run on the primary, read-only, in a new snapshot, and where its names mean the derived tables. Begin
// and a check make sure of that, in two more round trips. A guard does it within the statement.

const guardFailure = "leasecache: this statement is repeated in a transaction"

// Guard returns the argument for Guarded. searchPath is the SearchPath of the derivation.
func (s *Statement) Guard(searchPath int64) string {
	return fmt.Sprintf(`CASE WHEN pg_is_in_recovery() THEN '%[1]s'
	WHEN pg_current_xact_id_if_assigned() IS NULL AND current_setting('transaction_isolation') = 'read committed' AND %[2]s = %[3]d AND %[4]s
		AND set_config('transaction_read_only', 'on', true) = 'on' THEN '0' ELSE '%[1]s' END::int8`, guardFailure, SearchPath, searchPath, s.SameTables)
}

// Guarded returns a query that has the rows of an accepted statement in their order, or fails. The guard is its OFFSET, because the server
// computes that first, and even if the plan reads no table. Leading comments stay in front, where tracers look for the name of a query.
func Guarded(text, guard string) string {
	if strings.Contains(text, ";") {
		text = blank(text, func(t token, _ string) bool { return t.is(";") })
	}
	start := 0
	for start < len(text) {
		t, n, err := nextToken(text[start:])
		if err != nil || t.kind != 0 {
			break
		}
		start += n
	}
	return text[:start] + "SELECT * FROM (" + text[start:] + "\n) leasecache OFFSET " + guard
}

// IsGuardFailure reports whether a guard has stopped a statement.
func IsGuardFailure(err error) bool {
	return State(err) == "22P02" && strings.Contains(err.Error(), guardFailure)
}
