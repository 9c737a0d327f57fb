package pgsql

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/lib/pq"
	"github.com/stretchr/testify/require"
)

// TestSeverityOfCommitError has the errors that a test cannot get from a server: PANIC, and severities in other languages.
func TestSeverityOfCommitError(t *testing.T) {
	for err, rolledBack := range map[error]bool{
		&pgconn.PgError{Severity: "ОШИБКА", SeverityUnlocalized: "ERROR", Code: "23505"}: true,
		&pgconn.PgError{Severity: "ВАЖНО", SeverityUnlocalized: "FATAL", Code: "40001"}:  false,
		&pgconn.PgError{Severity: "PANIC", Code: "25000"}:                                false,
		&pq.Error{Severity: "ОШИБКА", Code: "23505"}:                                     true,
		&pq.Error{Severity: "ВАЖНО", Code: "25P04"}:                                      false,
		&pq.Error{Severity: "PANIC", Code: "42501"}:                                      false,
	} {
		require.Equal(t, rolledBack, RolledBack(fmt.Errorf("commit: %w", err), nil), "%#v", err)
	}
}
