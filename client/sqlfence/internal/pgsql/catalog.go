package pgsql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Catalog checks that a loader's snapshot fits the tables that it has read. PostgreSQL finds tables in the newest catalogue,
// whatever the snapshot is, and the rows of a rewritten table are invisible to older snapshots:
//
//	1: ALTER TABLE locks the table. 2: the loader's first statement takes its snapshot, and waits. 3: the rewrite commits.
//	4: the statement finds no rows.
//
// A query on the catalogue does use the snapshot. So the check looks there for rows that have a newer version by now. It scans a
// small catalogue. In a large one it looks up the relations that the transaction has locked, which costs more the more locks
// all sessions hold. A repeated load always goes by its locks, or DDL on other tables could make it repeat without end.
type Catalog struct {
	large      atomic.Bool
	measuredAt atomic.Pointer[time.Time]
	forbidden  atomic.Bool // the server does not allow the check
}

const (
	// currtid2 returns the place of a row's newest committed version. For a deleted row it returns the old place, but the
	// catalogue's cache no longer knows that relation.
	relationChanged = `c.xmax <> '0' AND (currtid2('pg_catalog.pg_class', c.ctid) <> c.ctid OR pg_table_is_visible(c.oid) IS NULL)`
	viewChanged     = `r.xmax <> '0' AND currtid2('pg_catalog.pg_rewrite', r.ctid) <> r.ctid`
	schemaChanged   = `n.xmax <> '0' AND currtid2('pg_catalog.pg_namespace', n.ctid) <> n.ctid`
	columnChanged   = `a.xmax <> '0' AND currtid2('pg_catalog.pg_attribute', a.ctid) <> a.ctid`

	// anyEnded is false if no writer has ended since the snapshot. age counts the ids that were given out since, unless this
	// transaction has one. A standby's snapshot does not list the writers that were running.
	anyEnded = `(SELECT txid_current_if_assigned() IS NOT NULL OR pg_is_in_recovery() AND txid_snapshot_xmin(s) < next OR EXISTS (
			SELECT FROM (SELECT txid_snapshot_xip(s)
				UNION ALL SELECT generate_series(next, next + age((next % 4294967296)::text::xid) - 1)) AS w (id)
			WHERE txid_status(id) IS DISTINCT FROM 'in progress')
		FROM txid_current_snapshot() AS s, txid_snapshot_xmax(s) AS next)`

	anyChanged = `(EXISTS (SELECT FROM pg_class c WHERE c.oid >= 16384 AND c.relpersistence <> 't' AND ` + relationChanged + `)
		OR EXISTS (SELECT FROM (SELECT xmax, ctid FROM pg_attribute WHERE attrelid >= 16384 AND attnum > 0 ORDER BY attrelid) a
			WHERE ` + columnChanged + `)
		OR EXISTS (SELECT FROM pg_rewrite r WHERE ` + viewChanged + `)
		OR EXISTS (SELECT FROM pg_namespace n WHERE ` + schemaChanged + `))`

	// lockedChanged also counts a relation that the snapshot lacks. Its subqueries are scalar, so that they always use the indexes.
	lockedChanged = `EXISTS (SELECT
		FROM (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid() AND relation >= 16384 OFFSET 0) AS l WHERE (
		SELECT ` + relationChanged + `
			OR (SELECT ` + schemaChanged + ` FROM pg_namespace n WHERE n.oid = c.relnamespace)
			OR (SELECT count(*) > 0 FROM pg_attribute a WHERE a.attrelid = relation AND ` + columnChanged + `)
			OR c.relkind = 'v' AND (SELECT ` + viewChanged + ` FROM pg_rewrite r WHERE r.ev_class = relation AND r.rulename = '_RETURN')
			OR c.relhassubclass AND (SELECT count(*) > 0 FROM pg_inherits i WHERE i.inhparent = relation AND i.xmax <> '0'
				AND (SELECT ` + relationChanged + ` FROM pg_class c WHERE c.oid = i.inhrelid))
		FROM pg_class c WHERE c.oid = relation) IS NOT FALSE)`

	// failIf fails with invalidText, because database/sql shows only the last result of several statements. The text is for the
	// server's log. It is no constant, which the planner would evaluate.
	failIf = `SELECT concat('leasecache repeats a load that has met a migration')::integer WHERE ` + anyEnded + ` AND `

	// isLarge has a row if the catalogue has more than some hundred tables.
	isLarge      = `SELECT WHERE pg_relation_size('pg_catalog.pg_attribute') > 2097152`
	measureEvery = time.Minute
)

// EndFunc runs statements in one round trip, and returns the number of rows of the last one. If it succeeds, they have ended
// the loader's transaction.
type EndFunc func(ctx context.Context, statements ...string) (int64, error)

// ErrBusy is for an EndFunc that cannot send, because the loader has left rows open.
var ErrBusy = errors.New("the loader has left rows open")

// Check returns the result of a loader, or rules.ErrMigrated in its place. The check travels with the transaction's end.
func (c *Catalog) Check(ctx context.Context, attempt rules.Attempt, result error, end EndFunc) error {
	if attempt != rules.Only && outdatedPlan(result) {
		return QueryError(result)
	}
	result = ExplainPool(result)
	cacheable := result == nil || errors.Is(result, client.ErrNotFound) || errors.Is(result, sql.ErrNoRows)
	if c.forbidden.Load() || !cacheable && (ctx.Err() != nil || State(result) != "") {
		return result
	}
	err := c.checkAndEnd(ctx, attempt, end)
	switch state := State(err); {
	case state == invalidText:
		return rules.ErrMigrated
	case err == nil, !cacheable:
		return result
	case state == failedTransaction, err == ErrBusy:
		// Nothing can be checked. But if the first run has waited for a migration, the second one begins after it.
		if attempt == rules.First {
			return rules.ErrMigrated
		}
		return result
	case state == noRight, state == noFunction, state == notSupported:
		c.forbidden.Store(true)
		slog.Warn("leasecache: loaders cannot notice migrations, so flush the cache after each", "error", err)
		return result
	}
	return fmt.Errorf("sqlfence: check for migrations: %w", rules.Ended(ctx, err))
}

func (c *Catalog) checkAndEnd(ctx context.Context, attempt rules.Attempt, end EndFunc) error {
	check := failIf + anyChanged
	switch {
	case c.large.Load(), attempt == rules.Repeated:
		check = failIf + lockedChanged
	case attempt == rules.Only:
		check = failIf + anyChanged + ` AND ` + lockedChanged
	}
	last := c.measuredAt.Load()
	if last != nil && time.Since(*last) < measureEvery {
		_, err := end(ctx, check, "ROLLBACK")
		return err
	}
	rows, err := end(ctx, check, "ROLLBACK", isLarge)
	if err == nil {
		c.large.Store(rows > 0)
		c.measuredAt.Store(new(time.Now()))
	}
	return err
}

// QueryError explains the error of a loader's statement, and marks it with rules.ErrMigrated if a repetition cures it.
func QueryError(err error) error {
	if outdatedPlan(err) {
		return fmt.Errorf("%w: %w", rules.ErrMigrated, err)
	}
	return ExplainPool(err)
}

// outdatedPlan reports whether a prepared statement has failed because a column has another type now. pgx then prepares it again.
func outdatedPlan(err error) bool {
	return State(err) == notSupported && field(err, "Routine") == "RevalidateCachedQuery"
}
