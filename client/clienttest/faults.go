package clienttest

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client"
)

// Faults are failures of the network between the clients and the cache. The zero value means no faults.
type Faults struct {
	// Away makes the cache unreachable: it cuts all connections, and refuses new ones.
	Away bool
	// LoseReplies cuts a connection when its request has been executed. So the outcome is unknown to the client.
	LoseReplies bool
	// Delay is how long each reply takes.
	Delay time.Duration
}

// SetFaults replaces the faults. If f has none, it returns when all clients from [Cache.Client] reach the
// cache again. After a long outage that can take two seconds, because clients then try less often.
func (c *Cache) SetFaults(f Faults) {
	changed := c.network.set(f)
	if f != (Faults{}) {
		return
	}
	c.mu.Lock()
	clients := slices.Clone(c.clients)
	c.mu.Unlock()
	for _, of := range clients {
		for isAway(of) {
			select {
			case <-time.After(time.Millisecond):
			case <-changed: // by another goroutine
				return
			}
		}
	}
}

// isAway reports whether a client cannot reach the cache. It returns false for a closed client.
func isAway(c *client.Client) bool {
	_, err := c.Peek(context.Background(), "clienttest")
	return errors.Is(err, client.ErrUnavailable)
}
