package client

import (
	"context"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/plain"
)

// StoreStats has the requests of one store, counter or lock of package store. A call may send several.
type StoreStats struct {
	Hits      uint64 // reads with a value
	Misses    uint64 // reads without one
	Writes    uint64 // changes that were acknowledged
	Conflicts uint64 // changes that were not made, because the key had another value than expected
	Errors    uint64 // requests that failed
	Unknown   uint64 // changes with an unknown outcome
}

// storeStats returns a nil map if there is no store.
func (c *Client) storeStats() map[string]StoreStats {
	if !c.plain.InUse.Load() {
		return nil
	}
	all := make(map[string]StoreStats)
	for name, counts := range c.plain.Counts() {
		all[name] = StoreStats(counts)
	}
	return all
}

func (c *Client) plainConfig() plain.Config {
	config := plain.Config{
		Router: c.router, Warnings: c.warnings, Namespace: conn.Namespace(c.o.Namespace),
		RequestTimeout: c.o.RequestTimeout, RetryFor: c.o.RetryFor, MaxValue: c.o.MaxValue,
		Unanswered: transportOutcome, ReplyError: replyError,
		Transient: func(err error) bool { return notServed(err) && !wrongServer(err) },
	}
	if c.o.MapEvery >= 0 {
		config.Report = c.sendReport
	}
	if c.o.Fencer != nil {
		config.EndDoubt = func(ctx context.Context, key string) bool {
			return c.fences.EndDoubt(context.WithValue(ctx, announcementKey{}, nil), key)
		}
	}
	return config
}
