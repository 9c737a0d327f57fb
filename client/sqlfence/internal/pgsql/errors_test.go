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

// TestContextOfCommitError: only an error from inside a function proves a rollback, and only if it is not about a server.
func TestContextOfCommitError(t *testing.T) {
	const trigger, remote = "PL/pgSQL function f() line 1 at RAISE", "remote SQL command: COMMIT TRANSACTION"
	for err, rolledBack := range map[error]bool{
		&pgconn.PgError{Severity: "ERROR", Code: "55P03", Where: trigger}: true,
		&pq.Error{Severity: "ERROR", Code: "LC001", Where: trigger}:       true,
		&pgconn.PgError{Severity: "ERROR", Code: "55P03"}:                 false,
		&pgconn.PgError{Severity: "FATAL", Code: "LC001", Where: trigger}: false,
		&pgconn.PgError{Severity: "ERROR", Code: "08006", Where: remote}:  false,
		&pgconn.PgError{Severity: "ERROR", Code: "40003", Where: remote}:  false,
		&pgconn.PgError{Severity: "ERROR", Code: "57P01", Where: remote}:  false,
		&pgconn.PgError{Severity: "ERROR", Code: "XX000", Where: remote}:  false,
	} {
		require.Equal(t, rolledBack, RolledBack(fmt.Errorf("commit: %w", err), nil), "%#v", err)
	}
}
