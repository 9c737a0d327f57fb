package conn

import (
	"context"
	"errors"
	"time"
)

var errReplaced = errors.New("the connection was replaced, because another one to this node had stopped replying")

// SilentFor returns the longest time for which a reply has been due on one of the connections.
func (p *Pool) SilentFor() (longest time.Duration) {
	for i := range p.places {
		if c := p.places[i].live(); c != nil {
			longest = max(longest, c.silentFor())
		}
	}
	return longest
}

// Replies returns how many replies the live connections have had.
func (p *Pool) Replies() (sum uint64) {
	for i := range p.places {
		if c := p.places[i].live(); c != nil {
			sum += c.replies.Load()
		}
	}
	return sum
}

// Replace makes later requests use new connections. The present ones may be healthy, so their requests still get their replies.
func (p *Pool) Replace() {
	for i := range p.places {
		pl := &p.places[i]
		pl.mu.Lock()
		if c := pl.live(); c != nil && p.start() {
			pl.conn.Store(nil)
			go func() {
				defer p.wg.Done()
				p.closeWhenIdle(c, errReplaced)
			}()
		}
		pl.mu.Unlock()
	}
}

// closeWhenIdle closes a connection that has left its place, once it has no request. It begins with a pause, in which a request that
// has just got the connection can use it.
func (p *Pool) closeWhenIdle(c *Conn, why error) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for c.Alive() {
		select {
		case <-p.ctx.Done():
			c.fail(context.Cause(p.ctx))
		case <-tick.C:
			if c.Load() == 0 {
				c.fail(why)
			}
		}
	}
}
