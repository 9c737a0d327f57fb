package pgsql

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Catalog checks that a loader's snapshot fits the tables that it has read. PostgreSQL finds tables in the newest catalogue,
// whatever the snapshot is, and the rows of a rewritten table are invisible to older snapshots:
//
//	1: ALTER TABLE locks the table. 2: the loader's first statement takes its snapshot, and waits. 3: the rewrite commits.
//	4: the statement finds no rows.
//
// The check asks three questions, and nearly all loads end at the first one.
//
//  1. Has the session read the catalogue since the transaction began? If not, it has used only definitions that it knew
//     before the snapshot.
//  2. Which relations have rows in the catalogue with a newer version than the snapshot's? This scans a small
//     catalogue. In a large one it looks up the relations that the transaction has locked. So does a repeated load, or DDL
//     on other tables could make it repeat without end.
//  3. Does a new snapshot show other definitions of these relations? After a GRANT or a concurrent REFRESH it does not.
type Catalog struct {
	server    atomic.Pointer[server]
	forbidden atomic.Bool // the server does not allow the check
	warn      sync.Once
}

// server is the answer to describeServer.
type server struct {
	large, canFlush bool
	at              time.Time
}

const describeEvery = time.Minute

// ErrBusy is the error of a Session that cannot send, because the loader has left rows open.
var ErrBusy = errors.New("the loader has left rows open")

// Check returns the result of a loader, or rules.ErrMigrated in its place. The caller rolls back afterwards.
func (c *Catalog) Check(ctx context.Context, attempt rules.Attempt, result error, tx Session) error {
	if attempt.Number > 0 && outdatedPlan(result) {
		return QueryError(ctx, tx, result)
	}
	result = ExplainPool(result)
	cacheable := result == nil || errors.Is(result, sql.ErrNoRows)
	if c.forbidden.Load() || !cacheable && (ctx.Err() != nil || State(result) != "") {
		return result
	}
	migrated, err := c.hasMigrated(ctx, attempt, tx)
	// If nothing can be checked, but the first run has waited for a migration, the second one begins after it.
	switch state := State(err); {
	case migrated:
		return rules.ErrMigrated
	case err == nil, !cacheable:
	case state == failedTransaction, err == ErrBusy:
		if attempt.Number == 1 {
			return rules.ErrMigrated
		}
	case state == noRight, state == noFunction, state == notSupported:
		c.forbidden.Store(true)
		slog.Warn("leasecache: loaders cannot notice migrations, so flush the cache after each", "error", err)
	case attempt.Number == 1 && attempt.HasTimeToRepeat(ctx):
		return rules.ErrMigrated
	default:
		c.uncache(ctx, err)
	}
	return result
}

// uncache prevents the caching of a result that could not be checked, mostly because its session has ended.
func (c *Catalog) uncache(ctx context.Context, cause error) {
	around := scope.Of(ctx)
	around.Uncache()
	if around.Loader() != nil && ctx.Err() == nil {
		c.warn.Do(func() {
			slog.Warn("leasecache: a loader's session has ended before the check for migrations, so its result is not cached",
				"error", cause,
				"cure", "call slow services outside of the loader's transaction, and cancel none of its statements")
		})
	}
}

func (c *Catalog) hasMigrated(ctx context.Context, attempt rules.Attempt, tx Session) (bool, error) {
	if rows, err := tx.Exec(ctx, catalogueWasRead); rows == 0 || err != nil {
		return false, err
	}
	s, err := c.describe(ctx, tx)
	if err != nil {
		return false, err
	}
	changed := changedAmongLocked
	if attempt.Number == 1 && !s.large {
		changed = changedAmongAll
	}
	statements := []string{changed}
	if s.canFlush {
		statements = []string{flushCounters, changed}
	}
	if rows, err := tx.Exec(ctx, statements...); rows == 0 || err != nil {
		return false, err
	}
	return definitionsDiffer(ctx, tx, changed)
}

func (c *Catalog) describe(ctx context.Context, tx Session) (*server, error) {
	s := c.server.Load()
	if s != nil && time.Since(s.at) < describeEvery {
		return s, nil
	}
	rows, err := tx.Query(ctx, describeServer)
	if err != nil {
		return nil, err
	}
	s = &server{large: rows[0][0] == "1", canFlush: rows[0][1] == "1", at: time.Now()}
	c.server.Store(s)
	return s, nil
}

// definitionsDiffer replaces the loader's transaction. The chain keeps a pooler from taking the new snapshot on another server.
func definitionsDiffer(ctx context.Context, tx Session, changed string) (bool, error) {
	digest := `SELECT ids::text, ` + definitionsOf("ids") + ` FROM (SELECT ARRAY(` + changed + `) AS ids OFFSET 0) AS changed`
	old, err := tx.Query(ctx, digest)
	if err != nil {
		return false, err
	}
	ids, digest := old[0][0], old[0][1]
	differs := `SELECT WHERE ` + definitionsOf(text(ids)+`::oid[]`) + ` <> ` + text(digest)
	rows, err := tx.Exec(ctx, "ROLLBACK AND CHAIN", "SET LOCAL jit = off", differs)
	return rows > 0, err
}

// QueryError explains the error of a loader's statement, and marks it with rules.ErrMigrated if a repetition may cure it. It may
// end the failed transaction.
func QueryError(ctx context.Context, tx Session, err error) error {
	if !outdatedPlan(err) {
		return ExplainPool(err)
	}
	rows, _ := tx.Exec(ctx, "ROLLBACK", preparedByPooler) // without an answer, the load is merely repeated more often
	return &rules.OutdatedPlan{Err: err, InPooler: rows > 0}
}

// preparedByPooler goes by the names that poolers give to their statements.
const preparedByPooler = `SELECT FROM pg_prepared_statements WHERE name ~* '^(pgbouncer|pgcat)_' LIMIT 1`

// outdatedPlan reports whether a prepared statement has failed because a column has another type now.
func outdatedPlan(err error) bool {
	return State(err) == notSupported && field(err, "Routine") == "RevalidateCachedQuery"
}
