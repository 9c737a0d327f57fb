// Package base has the values and loaders that the layers of the client pass to each other.
package base

import (
	"context"
	"math"
	"runtime"
	"time"
)

// Value has the fields of client.Value, so each converts to the other.
type Value struct {
	Data     []byte
	Flags    uint32
	TTL      time.Duration
	Tags     []string
	Unshared any
	Cached   bool
	Stale    bool
}

// Forever is the TTL of a value that does not expire. Any other long one counts as 30 days, also the longest.
const Forever time.Duration = math.MaxInt64 - 1

// IsHit tells a value from the cache from a value that was loaded after its reader had called.
func (v *Value) IsHit() bool { return v.Cached && v.TTL == 0 }

// Result is what a read or a load has found for one key.
type Result struct {
	Value Value
	Err   error
	// Decoded may point to what the loader has decoded from Value.Data. Only its own caller gets that, as Value.Unshared.
	Decoded any
}

// Loader returns a result for each key. If it returns none, its error counts for all keys.
type Loader func(ctx context.Context, keys []string) ([]Result, error)

// BadIDs is the error of a batch loader that has failed only for some ids. The typed cache then asks it for the others. It does
// not take their rows from the failed call, because a function around the loader may have left these unfinished.
type BadIDs struct {
	Errs  map[any]error
	first error
}

// With adds an id, also to nil.
func (e *BadIDs) With(id any, err error) *BadIDs {
	if e == nil {
		e = &BadIDs{Errs: make(map[any]error), first: err}
	}
	e.Errs[id] = err
	return e
}

func (e *BadIDs) Error() string { return e.first.Error() }
func (e *BadIDs) Unwrap() error { return e.first }

// GrowStack gives a new goroutine the stack that a request or a database driver needs, while there are few frames to copy. Otherwise the
// runtime doubles it several times during each read or load.
func GrowStack() { enterLargeFrame(false) }

// enterLargeFrame grows the goroutine's stack, by a large frame that it writes only with use. Clearing it would evict 12 KiB from the
// processor's cache.
//
//go:noinline
func enterLargeFrame(use bool) {
	if !use {
		return
	}
	var frame [12 << 10]byte
	runtime.KeepAlive(&frame)
}
