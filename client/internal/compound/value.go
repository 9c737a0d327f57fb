package compound

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/internal/reserved"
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

// Hit is a value from the cache, with the verdict on it.
type Hit struct {
	Key    string
	Flags  uint32
	Data   []byte
	Waited bool // the reader has waited for its load

	Cause Cause  // empty if the value can be used
	Part  string // the table or the kind that has changed
	Keep  bool   // other readers may still use the value, so it is not replaced
}

// Cause is the client.MissCause of a hit that cannot be used.
type Cause string

const (
	changed     Cause = "changed"
	schema      Cause = "schema"
	unconfirmed Cause = "unconfirmed"
	Format      Cause = "format"
)

// Reject is the verdict on a value that is to be replaced.
func (h *Hit) Reject(cause Cause) { h.Cause, h.Part, h.Keep = cause, "", false }

// Skip is the verdict on a value that stays for other readers.
func (h *Hit) Skip(cause Cause) { h.Cause, h.Keep = cause, true }

// list returns the stored list of parts, or nil if the hit has none, or already has a verdict.
func (h *Hit) list() (list []byte) {
	if h.Cause == "" {
		list, _, _ = reserved.SplitParts(h.Flags, h.Data)
	}
	return list
}
