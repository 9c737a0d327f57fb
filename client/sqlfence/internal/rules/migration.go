package rules

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
)

// ErrMigrated means that a table has changed its definition or its storage during a load. The load's result must not be used.
var ErrMigrated = scope.ErrMigrated

// OutdatedPlan is the ErrMigrated of a prepared statement whose columns have other types now. The driver then prepares it again.
type OutdatedPlan struct {
	Err error
	// InPooler means that a pooler has prepared the statement. It keeps the old plan, whatever the driver does.
	InPooler bool
}

func (e *OutdatedPlan) Error() string        { return ErrMigrated.Error() + ": " + e.Err.Error() }
func (e *OutdatedPlan) Unwrap() error        { return e.Err }
func (e *OutdatedPlan) Is(target error) bool { return target == ErrMigrated }

const (
	// maxLoads is how often a loader runs at most. Each run may meet the next statement of a long migration, or the next
	// connection whose prepared statement is outdated.
	maxLoads         = 100
	maxLoadsInPooler = 2
)

// Attempt is one run of a loader. The zero value is the run of a function that must not run twice.
type Attempt struct {
	Number int // from 1
	began  time.Time
}

// HasTimeToRepeat reports whether another run of the same length would end well before the deadline.
func (a Attempt) HasTimeToRepeat(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() == nil && (!ok || time.Until(deadline) > 2*time.Since(a.began))
}

// RepeatMigrated calls load until its error is not ErrMigrated. Its own error is none either, so that nobody repeats it further.
func RepeatMigrated(ctx context.Context, load func(Attempt) error) error {
	for runs := 1; ; runs++ {
		err := load(Attempt{Number: runs, began: time.Now()})
		plan, isOutdated := errors.AsType[*OutdatedPlan](err)
		switch {
		case !errors.Is(err, ErrMigrated):
			return err
		case isOutdated && (runs == maxLoads || plan.InPooler && runs >= maxLoadsInPooler):
			return fmt.Errorf("sqlfence: a pooler keeps the plan of this statement from before a migration; "+
				"run RECONNECT in PgBouncer's console, or change the statement's text: %w", plan.Err)
		case runs == maxLoads:
			return fmt.Errorf("%v, %d times", err, runs)
		case ctx.Err() != nil:
			return ctx.Err()
		}
	}
}
