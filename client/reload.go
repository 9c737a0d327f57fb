package client

import (
	"context"
	"time"
)

// FromSource makes a read bypass the cache: it calls the loader and does not fill the key. It is for a reader that
// cannot use the cached value, for example because a later release of the program has written it. Calls share their
// loads as after a miss.
func FromSource() GetOption { return func(o *getOptions) { o.source = true } }

// sourceResult is the result of a read that sends no request, because of FromSource.
func (c *Client) sourceResult(ctx context.Context) (LeaseResult, error) {
	err := ctx.Err()
	if err == nil && c.nodes.ctx.Err() != nil {
		err = ErrClosed
	}
	return LeaseResult{Status: UseSource}, err
}

// WithRefreshIf is WithRefresh for those values for which renew returns true. All others stay as they are. renew must not change
// the value.
func WithRefreshIf(d time.Duration, renew func(cached Value) bool) GetOption {
	return func(o *getOptions) {
		if o.refresh = d; renew != nil {
			o.renew = &renew
		}
	}
}

// keeps reports whether a value that the reader could refresh stays in the cache. It then releases the lease.
//
// Only the reader may have this value. A loader could return it too, but other readers share the result of a loader:
//
//	1: R1 gets v0 and the lease to refresh it. 2: W commits v1, and is acknowledged. 3: R2 calls Get, and joins R1's load.
func (c *Client) keeps(o *getOptions, res *LeaseResult) bool {
	if o.renew == nil || (*o.renew)(Value{Data: res.Value, Flags: res.Flags, Cached: true, Stale: res.Stale}) {
		return false
	}
	c.stats.givenBack.Add(1)
	c.post(releaseRequest(res.Lease.Key, res.Lease.Token))
	return true
}
