package client

import (
	"context"
	"time"
)

// Close gives back the leases of the loads under way, so that readers of other clients need not wait for them. That takes at
// most half a second. It then closes all connections and waits for the client's goroutines. Requests that are still under
// way, and later ones, fail with ErrClosed. It may be called more than once.
func (c *Client) Close() error {
	if !c.closing.Swap(true) {
		defer c.near.Generation.Add(1)
		c.giveLeasesBack()
	}
	c.nodes.close()
	c.reads.close()
	c.refresher.end.Wait() // only connections start it, and all are closed
	return nil
}

const (
	closeTimeout = 500 * time.Millisecond
	closePause   = 2 * time.Millisecond // for a reader to register the lease that it has just received
)

// giveLeasesBack also waits for the requests under way: a read may bring another lease, and the release of a cancelled load
// may still be in a queue.
func (c *Client) giveLeasesBack() {
	ctx, cancel := context.WithTimeout(c.nodes.ctx, closeTimeout)
	defer cancel()
	released := make(map[heldLease]bool)
	for {
		var releases []item
		for _, l := range c.reads.leases() {
			if !released[l] {
				released[l] = true
				releases = append(releases, item{req: releaseRequest(l.key, l.token)})
			}
		}
		if len(releases) == 0 && !c.nodes.busy() {
			return
		}
		c.doAll(ctx, readLane, releases, closeTimeout, nil) // after an error the leases expire
		if !sleep(ctx, closePause) {
			return
		}
	}
}

// heldLease names a lease of Get or GetMulti.
type heldLease struct {
	key   string
	token uint64
}

// leases returns the leases of the loads under way, and those that wait for a load.
func (s *sharedReads) leases() (list []heldLease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, k := range s.keys {
		if k.lease != nil {
			list = append(list, heldLease{key, k.lease.Token})
		}
		for _, l := range k.loads {
			if l.token != 0 {
				list = append(list, heldLease{key, l.token})
			}
		}
	}
	return list
}
