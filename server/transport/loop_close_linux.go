package transport

import (
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/server/reply"
)

// How a connection of a loop ends:
//
//	reads and writes ──end──▶ ending: replies that wait are written ──finish──▶ closed
//	        └───────────────── close: at once, after an error ──────────────────▶

// end begins to close a connection whose client sends no more requests. It cancels parked reads. Other late replies get a little time;
// then all ready replies are written.
func (c *loopConn) end() {
	if c.ending || c.closed {
		return
	}
	c.ending = true
	c.handler.HungUp(c.rest)
	c.dropInput()
	c.more = false
	patience := int64(lastWords)
	if len(c.unsent) > 0 {
		patience = int64(c.t.StallTimeout)
	}
	c.expire(c.t.host.Now() + patience)
	c.queue.Abandon()
	c.finish()
}

// finish closes a connection that is ending, after everything is written. It is not enough that
// no reply waits:
//
//	1 finish flushes: nothing is ready, one reply waits. 2 Another thread fills its slot, and posts the
//	connection. 3 finish finds that no reply waits and nothing is unsent. 4 If the connection were closed
//	now, the client would not get that reply.
func (c *loopConn) finish() {
	c.flush(nil)
	if c.closed {
		return
	}
	if waiting, held := c.queue.Load(); waiting == 0 && held == 0 && len(c.unsent) == 0 {
		if c.tls != nil {
			c.sendClosingAlert()
		}
		c.close()
		return
	}
	c.watch()
}

// idle closes the connection, unless requests or replies are still pending.
func (c *loopConn) idle(now int64) {
	if c.more || c.queue.Waits() {
		c.last = now
		return
	}
	c.idled()
	c.end()
}

// timedOut closes a connection whose deadline has passed. A client with unread replies gets another
// timeout if it has read since the last one, which a write that the socket does not take cannot show.
func (c *loopConn) timedOut() {
	if len(c.unsent) > 0 {
		unread := reply.Unread(c.fd)
		if c.unread == 0 || unread < c.unread {
			c.unread = unread
			c.expire(c.t.host.Now() + int64(c.t.StallTimeout))
			return
		}
		c.failed(reply.NotRead(c.t.StallTimeout))
	} else if !c.ending {
		c.failed(c.notSent())
	}
	c.close()
}

// broken closes a connection after a failed write.
func (c *loopConn) broken(err error) {
	if c.closed {
		return
	}
	c.failed(err)
	c.close()
}

// close closes the connection and releases its memory.
func (c *loopConn) close() {
	if c.closed {
		return
	}
	if !c.ending {
		c.ending = true
		c.handler.HungUp(c.rest)
		c.queue.Abandon()
	}
	c.closed = true
	c.expire(0)
	c.queue.Drop()
	c.t.Budget.Add(-cap(c.unsent))
	c.unsent = nil
	c.dropInput()
	c.reportClosed()
	c.leave()
	_ = unix.Close(c.fd) // also removes it from epoll
	c.t.forget(c)
}

// leave removes the connection from its loop.
func (c *loopConn) leave() {
	if c.fd < len(c.loop.conns) && c.loop.conns[c.fd] == c {
		c.loop.conns[c.fd] = nil
	}
	c.loop.open.Add(-1)
}
