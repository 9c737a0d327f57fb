package hook

import (
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/throttle"
)

// Read is one read of a typed cache or of the connector. The client checks the parts of hits, and records the parts of loads.
type Read struct {
	Source  *deps.Source
	Payoff  *admission.Kind
	Caller  Caller
	Keys    []string      // without repetitions
	Results []base.Result // receives a result for each key

	Plan    admission.Plan  // if the caller has decided
	Refresh time.Duration   // see client.WithRefresh
	Lease   time.Duration   // lowers client.Options.Lease, unless it is 0
	Stale   bool            // see client.WithStale
	Class   throttle.Class  // for an overloaded program
	Permit  throttle.Permit // set by the client
	// Alone means that the key does not identify the value, so the read neither uses the cache nor shares its load.
	Alone bool
	// OnlyHit ends a miss with ErrMiss, and leaves it to the caller to count that. It needs the plan admission.Peek.
	OnlyHit bool
	// InCaller lets the loader run in the caller's goroutine, and so never beyond the call. With several keys it always does.
	// Otherwise the client abandons the loader when the read that has begun it ends.
	InCaller bool
	// AbandonsLoader means that the program's loader may still run after the read has ended. Its context then stays ended, and its
	// result is dropped.
	AbandonsLoader bool
	// NeedsRule lets the keys be filled only if a rule of a follower covers them.
	NeedsRule bool
	// HasFixedLoader means that only the key chooses the loader, so a loader that asks for its own key would never end.
	HasFixedLoader bool
	// MaxWait lowers client.Options.MaxWait, unless it is 0.
	MaxWait time.Duration
	// Budget limits all other waits of a Query for nodes together, and how late a node may be during that wait. 0 is no limit.
	Budget time.Duration
	// Timeout ends each wait for another reader's load, also within this client. 0 is none.
	Timeout time.Duration

	// Query is set for a statement of the connector. Its read does not wait for the reply to its fill.
	Query deps.Query

	// WantsCopies asks for the right to keep the hits. Copies receives those that are granted, for local.Memory.Keep.
	WantsCopies bool
	Copies      map[string]*local.Copy
}

// Caller has the two steps of a Read that the client cannot do. The client calls its methods in the goroutine of the read.
type Caller interface {
	// Loader returns the function that reads the database. With later, it is for CheckFreshness, which calls it after the read has ended; the
	// result may then be nil.
	Loader(later bool) base.Loader
	// Decode takes a hit or a loaded value for Keys[place]. The last value that it accepts for a key is the key's result.
	Decode(ctx context.Context, place int, v base.Value) error
}

// Comparer is a Caller that compares values for CheckFreshness. Its result may outlive the read.
type Comparer interface{ Comparer() Comparison }

// Comparison takes two values without their parts. It is not certain if the caller would not use the cached one.
type Comparison func(cached, loaded base.Value) (equal, certain bool)

// Yielder is a Caller that may leave a hit to another release. The key's result is then ErrMiss, and it is not counted.
type Yielder interface {
	// Yields takes a hit with the cause deps.Format. It may change that verdict.
	Yields(place int, h *deps.Hit) bool
}

// ErrMiss is the result of a miss with Read.OnlyHit, and of a key that a Yielder has left.
var ErrMiss = errors.New("the cache has no usable value")
