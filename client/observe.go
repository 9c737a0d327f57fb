package client

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Observer is notified of what a client does, for metrics and traces. Any field may be nil. The client calls the
// functions in the goroutines that do the work, many at the same time, so they must be quick.
//
// The packages clientprom and clientotel have observers for Prometheus and OpenTelemetry.
type Observer struct {
	// Request is called when a node has replied to requests, or when they have failed. A request that is sent
	// again counts again.
	Request func(ctx context.Context, e RequestEvent)
	// Read is called when Get has a result, and at the end of GetMulti once for all keys with the same result.
	Read func(ctx context.Context, e ReadEvent)
	// Load is called before a loader, which gets the returned context. The returned function is called after
	// the loader, with its error, or with nil for ErrNotFound.
	Load func(ctx context.Context, keys []string) (context.Context, func(err error))
	// Update is called in the same way around a call of Update or UpdateTags, with all its attempts. OutcomeOf says
	// what the error means.
	Update func(ctx context.Context, keys []string) (context.Context, func(err error))
	// Freshness is called when CheckFreshness has compared the cached value of a key with the database.
	// staleFor is 0 if they were equal. Otherwise the cache has kept an old value for at least this time.
	Freshness func(ctx context.Context, key string, staleFor time.Duration)

	hit func(ctx context.Context, key string, load Loader) // is for CheckFreshness
}

// RequestEvent describes requests that were sent together to one node.
type RequestEvent struct {
	// Command is the command of the protocol, such as "lg". Two have names of their own: "lg w" is a read that
	// waits for the load of another client, and "connect" means that there was no connection for a request.
	Command  string
	Node     string // the address
	Keys     int    // how many requests, or keys of a lease-get; 0 for "connect"
	Duration time.Duration
	Err      error // why there is no reply, or an error of the server; the first one if there are several
}

// ReadEvent describes the result of Get, or of GetMulti for some of its keys.
type ReadEvent struct {
	Result   ReadResult
	Kind     string // see WithKind
	Keys     int
	Duration time.Duration // of the call; 0 for ReadCopy
}

// WithKind names the kind of the value for observers, such as "product" [""]. Metrics have a series for each kind, so
// there must be few.
func WithKind(name string) GetOption { return func(o *getOptions) { o.kind = name } }

// ReadResult is where the result of a read, a value or ErrNotFound, came from.
type ReadResult uint8

// The results of reads.
const (
	ReadHit          ReadResult = iota // a node of the cache
	ReadStale                          // the cache, where it was invalidated: see WithStale
	ReadLoaded                         // the loader of this call
	ReadShared                         // the loader of another call, perhaps in another client
	ReadWithoutCache                   // the loader of this call, because the cache was unavailable
	ReadFailed                         // nowhere: the read ended with another error
	ReadCopy                           // a copy in this process: see cache.Near

	readResults
)

func (r ReadResult) String() string {
	return [readResults]string{"hit", "stale", "loaded", "shared", "without cache", "failed", "copy"}[r]
}

// UpdateOutcome is the outcome of an update.
type UpdateOutcome uint8

// The outcomes of updates.
const (
	UpdateUnknown    UpdateOutcome = iota // it may have been committed
	UpdateCommitted                       // the database has acknowledged it
	UpdateRolledBack                      // the write function has failed, and nothing was written
	UpdateFenced                          // the fence has rejected all attempts
	UpdateNotBegun                        // the write function was not called, because there was no intent
)

func (o UpdateOutcome) String() string {
	return [...]string{"unknown", "committed", "rolled back", "fenced", "not begun"}[o]
}

// OutcomeOf returns the outcome of an update that has returned err.
func OutcomeOf(err error) UpdateOutcome {
	var unknown *OutcomeUnknownError
	switch rolledBack := IsRolledBack(err); {
	case err == nil:
		return UpdateCommitted
	case isFenced(err):
		return UpdateFenced
	case !rolledBack && errors.As(err, &unknown): // whatever else it wraps
		return UpdateUnknown
	case errors.Is(err, ErrIntentUnavailable):
		return UpdateNotBegun
	case rolledBack:
		return UpdateRolledBack
	case errors.Is(err, ErrInvalid):
		return UpdateNotBegun
	}
	return UpdateUnknown
}

// Observe adds an observer, which stays for the lifetime of the client. There may be several.
func (c *Client) Observe(o Observer) {
	for {
		old := c.observers.Load()
		var list observers
		if old != nil {
			list = slices.Clip(*old)
		}
		if list = append(list, o); c.observers.CompareAndSwap(old, &list) {
			return
		}
	}
}
