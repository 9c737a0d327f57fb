package pgsql

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

const (
	notSupported         = "0A000"
	readOnly             = "25006"
	failedTransaction    = "25P02"
	idleTimeout          = "25P03"
	transactionTimeout   = "25P04"
	serializationFailure = "40001"
	deadlock             = "40P01"
	noRight              = "42501"
	noFunction           = "42883"
	lockNotAvailable     = "55P03"
)

// State returns the SQLSTATE of a driver's error, or "".
func State(err error) string {
	var se interface{ SQLState() string }
	if errors.As(err, &se) {
		return se.SQLState()
	}
	return ""
}

// explain adds the fix to the error of one of the fence's statements.
func explain(err error) error {
	switch State(err) {
	case "42P01":
		return fmt.Errorf("%w (set Options.Schema, or leasectl's --schema, if it is in a schema outside the search_path)", rules.NoTable(err))
	case noRight:
		if strings.Contains(err.Error(), "row-level security") {
			return hidden(err)
		}
		return rules.NoRight(err)
	case "53200":
		return fmt.Errorf("the locks of the shards do not fit into the server's lock table; raise max_locks_per_transaction, or write fewer keys at once: %w", err)
	}
	return ExplainReplica(err)
}

// ExplainReplica returns rules.ErrReplica if a transaction that must be able to write has reached a replica.
func ExplainReplica(err error) error {
	if State(err) == notSupported && !outdatedPlan(err) { // READ WRITE is not possible during recovery
		return fmt.Errorf("%w; connect to the primary, for example with target_session_attrs=read-write: %w", rules.ErrReplica, err)
	}
	return err
}

// SerializableOnStandby reports whether a standby has rejected a statement because of the session's isolation level.
func SerializableOnStandby(err error) bool {
	return State(err) == notSupported && field(err, "File") == "predicate.c"
}

// ReadOnly reports whether a write has failed because its server is a replica, or may be one.
func ReadOnly(err error) bool {
	return errors.Is(ExplainReplica(err), rules.ErrReplica) || State(err) == readOnly
}

// missing returns another error than rules.ErrNotInstalled if the rows may only be hidden.
func (s Schema) missing(ctx context.Context, run Session, err error) error {
	if !errors.Is(err, rules.ErrNotInstalled) {
		return err
	}
	if active, rlsErr := run.Query(ctx, `SELECT row_security_active(`+text(s.Table())+`)::integer`); rlsErr == nil && active[0][0] == "1" {
		return hidden(errors.New("a row is missing or hidden"))
	}
	return err
}

func hidden(err error) error {
	return fmt.Errorf("row-level security hides rows of leasecache_fence from the database user; run ALTER TABLE leasecache_fence DISABLE ROW LEVEL SECURITY: %w", err)
}

// WriteError returns the error of a writer's transaction with the mark client.Conflict if the database has rolled it back
// because of other transactions. It explains the error of a prepared statement that the session does not know.
func WriteError(err error) error {
	err = ExplainPool(err)
	if client.IsRolledBack(err) && Conflict(err) {
		return client.Conflict(err)
	}
	return err
}

// Conflict reports whether the database has failed a transaction because of others.
func Conflict(err error) bool {
	state := State(err)
	return state == serializationFailure || state == deadlock
}

// Busy reports whether an error is a timeout, or says that the server lacks resources or is shutting down.
func Busy(err error) bool {
	state := State(err)
	return strings.HasPrefix(state, "53") || strings.HasPrefix(state, "57") || state == lockNotAvailable || state == transactionTimeout
}

// ExplainPool explains the error of an application's prepared statement behind a pool.
func ExplainPool(err error) error {
	if OtherSession(err) {
		return fmt.Errorf("%w (behind PgBouncer in transaction mode, pgx must not cache prepared statements: add default_query_exec_mode=exec to the DSN)", err)
	}
	return err
}

// GivenUp returns the error of a COMMIT whose context may have ended with the error ended. If it
// has, a success does not count: PostgreSQL replies with success, and a warning, if a client
// cancels the wait for a standby. If that standby takes over, the commit is lost.
func GivenUp(err, ended error) error {
	if err != nil || ended == nil {
		return err
	}
	return fmt.Errorf("COMMIT was cancelled, perhaps while it waited for a standby: %w", ended)
}

// Fatal reports whether the server has ended the session with this error. That says nothing about a COMMIT.
//
//	1: the server commits v1. 2: transaction_timeout has expired meanwhile, so it sends FATAL 25P04 in place of the
//	reply. 3: W takes that for a rollback, and repeats the write.
//
// lib/pq has the severity only in the server's language, so the states of the two timeouts count as well.
func Fatal(err error) bool {
	for _, name := range []string{"SeverityUnlocalized", "Severity"} {
		if severity := field(err, name); severity == "FATAL" || severity == "PANIC" {
			return true
		}
	}
	state := State(err)
	return state == idleTimeout || state == transactionTimeout
}

// field returns a text field of a driver's error, or "". It uses reflection, because the drivers are not imported here.
func field(err error, name string) string {
	var se interface{ SQLState() string }
	if !errors.As(err, &se) {
		return ""
	}
	if v := reflect.Indirect(reflect.ValueOf(se)); v.Kind() == reflect.Struct {
		if f := v.FieldByName(name); f.Kind() == reflect.String {
			return f.String()
		}
	}
	return ""
}

// atForeignServer reports whether postgres_fdw has failed to commit at a foreign server. If that were a rollback:
//
//	1: W changes tables of two foreign servers. 2: the first one commits. 3: the second one reports a serialization
//	failure. 4: W repeats the write, and changes the first one again.
func atForeignServer(err error) bool {
	return strings.Contains(field(err, "Where"), "COMMIT TRANSACTION")
}

// RolledBack reports whether the database has replied that COMMIT was rolled back. All other
// errors mean an unknown outcome: a lost connection, a context, driver.ErrBadConn,
// sql.ErrTxDone, a shutdown (57P01 to 57P03, which also end the wait for a standby after the
// commit), a cancelled or timed-out statement, and 40003 (statement completion unknown). So
// does pgx's "conn closed", which claims to be safe to retry, but also follows a lost reply.
//
// ofDriver, which may be nil, is sqlfence.Options.RolledBack. It is not asked about a Fatal error, or a foreign server's.
func RolledBack(err error, ofDriver func(error) bool) bool {
	if Fatal(err) || atForeignServer(err) {
		return false
	}
	if ofDriver != nil && ofDriver(err) {
		return true
	}
	if text := err.Error(); text == pgxCommitRollback || strings.EqualFold(text, pqFailedTransaction) {
		return true
	}
	state := State(err)
	if len(state) != 5 || state == "40003" {
		return false
	}
	switch state[:2] {
	case "22", // data: a deferred trigger
		"23", // a deferred constraint
		"25", // the state of the transaction
		"40", // serialization, deadlock
		"42", // a deferred trigger
		"44", // a view's check
		"P0": // raised by a deferred trigger
		return true
	case "08", "53", "57", "58", "XX": // a connection or a server has failed, perhaps the remote one of a foreign table
		return false
	}
	// A deferred trigger may fail with any other state, such as that of a lock timeout or one of the application. Its error has
	// a context that names the function or statement, and no trigger runs after the commit.
	return field(err, "Where") != ""
}

// The errors of drivers after a statement had failed and the application continued: pgx got
// ROLLBACK as the reply to COMMIT, lib/pq sent ROLLBACK instead. Neither has an SQLSTATE, and
// neither driver is imported here.
const (
	pgxCommitRollback   = "commit unexpectedly resulted in rollback"
	pqFailedTransaction = "pq: could not complete operation in a failed transaction" // lib/pq 1.10 begins with "Could"
)
