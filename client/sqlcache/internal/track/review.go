package track

import (
	"context"
	"strings"
	"time"
)

// A derivation chooses the columns that a result depends on by the tables' statistics, and a program may
// have started while its tables were empty. So each statement in use that has such a choice is reviewed:
// one query checks whether the statistics have changed, and only then the statement is derived again.
// Nothing is flushed, because each cached result keeps the markers with which it was loaded.

// The pause between two reviews of a statement grows with the age of its derivation, within these limits.
const minReviewPause, maxReviewPause = 5 * time.Second, time.Minute

// reviewIfDue starts the review of an accepted derivation in the background, if it is time for one.
func (db *DB) reviewIfDue(ctx context.Context, a *announcement, d *derivation, text string) {
	if !d.statement.MayImprove() {
		return
	}
	age, last := time.Since(d.made), time.Duration(d.reviewedAt.Load())
	if age-last < min(max(last, minReviewPause), maxReviewPause) || !d.reviewedAt.CompareAndSwap(int64(last), int64(age)) {
		return
	}
	text = strings.Clone(text)       // the review may outlive the query
	ctx = context.WithoutCancel(ctx) // the pool's hooks may need the context's values
	go db.derivations.replace(ctx, d.key, func(ctx context.Context) (*derivation, bool) {
		if db.derivations.known(d.key) != d || !db.isOutdated(ctx, d) {
			return nil, false
		}
		revised, err := db.ask(ctx, a, text, d.statement.Revise)
		return revised, err == nil && revised.refusal == nil // after a failure, the next review tries again
	})
}

// isOutdated reports whether the statistics of a derivation have changed. It returns false after an error.
func (db *DB) isOutdated(ctx context.Context, d *derivation) bool {
	tx, _, err := db.pool.begin(ctx, ownSettings)
	if err != nil {
		return false
	}
	defer tx.end()
	isOutdated, _ := d.statement.IsOutdated(ctx, tx.Conn)
	return isOutdated
}
