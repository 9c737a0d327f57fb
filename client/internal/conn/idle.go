package conn

import (
	"errors"
	"time"
)

const (
	maxIdle        = time.Minute
	checkIdleEvery = 2 * time.Second
)

var errUnused = errors.New("the connection was closed after an idle minute")

// retireWhenUnused closes the place's connection after maxIdle without a request. One burst of waiting reads opens many
// connections, and a few hundred instances that kept them would fill a node.
func (pl *place) retireWhenUnused(p *Pool, c *Conn) {
	if !c.awaitUnused() {
		return
	}
	pl.mu.Lock()
	if pl.conn.CompareAndSwap(c, nil) {
		pl.mu.fails = 0 // or requests would not wait for the next dial
	}
	pl.mu.Unlock()
	p.closeWhenIdle(c, errUnused)
}

// awaitUnused waits until the connection has had no request for maxIdle. It returns false if the connection ends first.
func (c *Conn) awaitUnused() bool {
	tick := time.NewTicker(checkIdleEvery)
	defer tick.Stop()
	for lastUse := time.Now(); time.Since(lastUse) < maxIdle; {
		replies := c.replies.Load()
		select {
		case <-c.quit:
			return false
		case <-tick.C:
		}
		if c.Load() > 0 || c.replies.Load() != replies {
			lastUse = time.Now()
		}
	}
	return true
}
