package rules

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasecache/leasecache/client/internal/hook"
)

// ErrMigrated means that a table has changed its definition or its storage during a load. The load's result must not be used.
var ErrMigrated = hook.ErrMigrated

// maxLoads is how often a loader runs at most. Each run may meet the next statement of a long migration, or the next
// connection whose prepared statement is outdated.
const maxLoads = 100

// Attempt says which run of a loader this is.
type Attempt int

const (
	// Only is the run of a function that must not run twice.
	Only Attempt = iota
	// First may be repeated on a mere suspicion.
	First
	// Repeated follows a run that has failed with ErrMigrated.
	Repeated
)

// RepeatMigrated calls load until its error is not ErrMigrated.
func RepeatMigrated(ctx context.Context, load func(Attempt) error) error {
	err := load(First)
	for runs := 1; errors.Is(err, ErrMigrated); runs++ {
		if runs == maxLoads {
			return fmt.Errorf("%v, %d times", err, runs) // %v, so that nobody repeats it further
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err = load(Repeated)
	}
	return err
}
