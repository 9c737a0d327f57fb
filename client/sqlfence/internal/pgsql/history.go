package pgsql

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Each of these is a query with at most one row, and one text in it.
const (
	// serverHistory has the timeline, which a promotion changes, and the beginning of the archiver's statistics. A
	// clean restart keeps those, and each recovery resets them, whether from a crash or from a base backup.
	//
	// Neon has neither: its timeline is always 1, and a sleep may lose the statistics or a restore bring them back. But
	// each restore makes a new branch. If PostgreSQL 14 cannot read its statistics, it says that they begin now, which
	// is no answer.
	serverHistory = `SELECT coalesce(neon,
			concat(left(pg_walfile_name(pg_current_wal_lsn()), 8), '/', extract(epoch FROM stats_reset)))
		FROM pg_stat_get_archiver(), nullif(current_setting('neon.timeline_id', true), '') AS neon
		WHERE stats_reset IS NULL OR stats_reset < now()`

	// auroraHistory changes at each start, because Aurora rejects the functions of the WAL.
	auroraHistory = `SELECT extract(epoch FROM pg_postmaster_start_time())::text`

	// tableHistory has the oids of the database and of the primary key of the fence's table, which a restored dump
	// changes. A restore adds that key after all rows, so the last change of the sign also voids what was read
	// meanwhile. It has no row without the table.
	tableHistory = `SELECT concat(oid, '/', (SELECT oid FROM pg_catalog.pg_constraint WHERE conrelid = fence AND contype = 'p'))
		FROM pg_catalog.pg_database, to_regclass(%s) AS fence WHERE datname = current_database() AND fence IS NOT NULL`

	// kindOfServer says which of the first two the role may run. Asking first leaves no error in the server's log.
	kindOfServer = `SELECT CASE WHEN to_regproc('aurora_version') IS NOT NULL THEN 'aurora'
			WHEN count(*) = 3 THEN 'usual'
			ELSE '' END
		FROM pg_proc
		WHERE proname IN ('pg_walfile_name', 'pg_current_wal_lsn', 'pg_stat_get_archiver')
		AND pronamespace = 'pg_catalog'::regnamespace AND has_function_privilege(oid, 'EXECUTE')`
)

// History finds the sign of the primary's history.
//
// The usual probe is one statement, which has a row if the history is still the same. A statement without results needs no
// preparation with any driver, so it is safe behind a pooler. In all other cases a transaction follows, which reaches the primary
// also behind a proxy that splits reads from writes, and closes a connection to a standby.
type History struct {
	Schema Schema
	Read   ReadFunc
	// Exec is Session.Exec outside of a transaction.
	Exec func(ctx context.Context, statements ...string) (int64, error)

	last atomic.Pointer[knownHistory] // nil unless the last transaction has found a sign
}

type knownHistory struct {
	sign   uint64
	isSame string // that statement
}

// Sign returns the number that identifies the server's history. It returns 0 if the server does not tell, or if the role may not ask.
func (h *History) Sign(ctx context.Context) (uint64, error) {
	if last := h.last.Load(); last != nil {
		if rows, err := h.Exec(ctx, last.isSame); err == nil && rows == 1 {
			return last.sign, nil
		}
	}
	var found *knownHistory
	err := h.Read(ctx, func(run Session) (err error) {
		found, err = h.find(ctx, run)
		return err
	})
	h.last.Store(found)
	if err != nil || found == nil {
		return 0, err
	}
	return found.sign, nil
}

// find asks the server for its history. It returns nil if the server has no sign.
func (h *History) find(ctx context.Context, run Session) (*knownHistory, error) {
	table := fmt.Sprintf(tableHistory, text(h.Schema.Table()))
	found, err := run.Query(ctx, "SELECT ("+kindOfServer+"), EXISTS ("+table+")::text")
	if err != nil {
		return nil, err
	}
	server := map[string]string{"usual": serverHistory, "aurora": auroraHistory}[found[0][0]]
	switch {
	case server == "":
		return nil, nil
	case found[0][1] != "true":
		return nil, rules.NoTable(errors.New("it has no sign"))
	}
	history := "(" + server + ") || '/' || (" + table + ")"
	found, err = run.Query(ctx, "SELECT coalesce("+history+", '')")
	const notSupported = "0A000" // as in YugabyteDB
	switch {
	case State(err) == notSupported, err == nil && found[0][0] == "":
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &knownHistory{
		sign:   rules.Sign(found[0][0]),
		isSame: "SELECT 1 WHERE CASE WHEN NOT pg_is_in_recovery() THEN " + history + " END = " + text(found[0][0]),
	}, nil
}
