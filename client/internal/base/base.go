// Package base has the values and loaders that the layers of the client pass to each other.
package base

import (
	"context"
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

// IsHit tells a value from the cache from a value that was loaded after its reader had called.
func (v *Value) IsHit() bool { return v.Cached && v.TTL == 0 }

// Result is what a read or a load has found for one key.
type Result struct {
	Value Value
	Err   error
}

// Loader returns a result for each key. If it returns none, its error counts for all keys.
type Loader func(ctx context.Context, keys []string) ([]Result, error)
