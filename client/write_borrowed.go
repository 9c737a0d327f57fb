package client

import (
	"context"
	"reflect"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/internal/scope"
)

// lendingContext is the context of a loader inside a write function. It notes whether the loader takes a value that the
// function has put there. That may be its transaction, so the result is neither stored nor shared:
//
//	U22. 1: W writes v1. 2: its loader finds the transaction in its context, and fills v1. 3: R reads v1. 4: W rolls back.
type lendingContext struct {
	context.Context
	given   context.Context // to the write function
	hasLent atomic.Bool
}

// lend returns a context that notices when a loader uses the values of a surrounding write function. It returns nil unless a write
// function around ctx still runs. Any of them may own the transaction, so the outermost one counts.
func lend(ctx context.Context, writer *attempt) (lending *lendingContext) {
	for a := writer; a != nil; a = a.outer {
		if given := a.given.Load(); given != nil {
			lending = &lendingContext{Context: ctx, given: *given}
		}
	}
	return lending
}

func (c *lendingContext) Value(key any) any {
	value := c.Context.Value(key)
	if value != nil && !c.hasLent.Load() && !isSame(value, c.given.Value(key)) && scope.IsOfProgram(key, value) {
		c.hasLent.Store(true)
	}
	return value
}

// isSame is == that cannot panic. A value with a map, a slice or a function is the same only if both lookups have found
// one copy of it.
func isSame(a, b any) bool {
	v := reflect.ValueOf(a)
	return v == reflect.ValueOf(b) || v.Comparable() && a == b
}
