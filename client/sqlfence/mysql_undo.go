package sqlfence

import (
	"context"
	"errors"
	"slices"

	"github.com/leasecache/leasecache/client"
)

// The undoRules of MySQL and MariaDB. Without them:
//
//	1: W changes a row of a MyISAM table, which takes effect at once. 2: W fails, or is the victim of a deadlock. 3: the
//	rollback succeeds, with a warning. 4: W reports a rollback, and the write is repeated: the row changes twice.

var (
	errKept     = errors.New("sqlfence: the rollback did not undo the changes to a table without transactions, such as one of MyISAM or Aria; use InnoDB")
	errUnproven = errors.New("sqlfence: the server did not confirm the rollback, and the database may have tables without transactions, such as those of MyISAM or Aria")
)

// undoAfter: if the server rolls back by itself, it adds the warning to the error of that statement.
func (m *mysql) undoAfter(ctx context.Context, tx ExecQuerier, err error) undo {
	if !m.conflict(err, true) {
		return unproven
	}
	return undoByWarnings(ctx, tx, myNumber(err))
}

// undoOfOpen rolls back to a new savepoint. That changes nothing, but has the warning for the whole transaction.
func (m *mysql) undoOfOpen(ctx context.Context, tx ExecQuerier) undo {
	if u := undoByWarnings(ctx, tx); u != undone { // the check of announced keys may have made the server roll back
		return u
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	for _, statement := range []string{"SAVEPOINT " + mark, "ROLLBACK TO SAVEPOINT " + mark} {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			return unproven // MariaDB has no savepoints in a transaction that has used Aria
		}
	}
	if u := undoByWarnings(ctx, tx); u != kept {
		return u
	}
	// MariaDB also warns there if the transaction has created a temporary table. A real rollback does not. The query
	// before it clears the warnings.
	for _, statement := range []string{"SELECT 1 FROM leasecache_fence LIMIT 0", "ROLLBACK AND CHAIN"} {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			return kept
		}
	}
	return undoByWarnings(ctx, tx)
}

// rollBackAndAsk ends an open transaction.
func rollBackAndAsk(ctx context.Context, tx *connTx) undo {
	tx.discard = tx.rollback() != nil
	if tx.discard {
		return unproven
	}
	return undoByWarnings(ctx, tx.conn)
}

// undoByWarnings reads the warnings of the last statement. If that has failed, its error must be among them; otherwise they
// are those of another statement.
func undoByWarnings(ctx context.Context, tx ExecQuerier, errorNumber ...int) undo {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	rows, err := tx.QueryContext(ctx, "SHOW WARNINGS")
	if err != nil {
		return unproven
	}
	defer rows.Close()
	listed := 0
	for ; rows.Next(); listed++ {
		var level, message string
		var number int
		if err := rows.Scan(&level, &number, &message); err != nil {
			return unproven
		}
		if number == myNotUndone {
			return kept
		}
		errorNumber = slices.DeleteFunc(errorNumber, func(n int) bool { return n == number })
	}
	if rows.Err() != nil || len(errorNumber) > 0 {
		return unproven
	}
	// The server lists at most max_error_count warnings, which may be 0, but it counts all of them.
	var count int
	if err := firstRow(tx.QueryContext(ctx, "SHOW COUNT(*) WARNINGS")).Scan(&count); err != nil || count > listed {
		return unproven
	}
	return undone
}

func (m *mysql) verdict(ctx context.Context, in client.Intents, u undo, err error) error {
	if u == undone || !client.IsRolledBack(err) {
		return err
	}
	if u == kept {
		in.MarkCommitted()
		return errors.Join(errKept, err) // the mark on err must not count
	}
	if m.engines.allTransactional(ctx) {
		return err
	}
	return errors.Join(errUnproven, err)
}
