package transport

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/buffers"
	"github.com/leasecache/leasecache/internal/uring"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/shard"
)

// flush writes the ready replies, then the batch, or keeps the batch if it must wait. While the
// socket does not take everything, ready replies stay in the queue, where they count as unread.
func (c *loopConn) flush(batch []byte) {
	if c.closed {
		return
	}
	if c.batchWaits {
		c.waits = true
	}
	if c.waits { // otherwise no other thread can reach the replies
		var ready []byte
		ready, batch = c.ready(batch)
		if len(ready) > 0 {
			c.t.Budget.Add(-len(ready)) // send counts what remains
			c.send(ready, true)
			if len(c.unsent) == 0 {
				c.loop.keep(ready)
			}
		}
	}
	if len(batch) > 0 {
		c.send(batch, !reused(batch))
	}
}

// ready removes the replies that can be written from the queue. If replies wait there, the batch is added behind them; otherwise it is
// returned as rest.
func (c *loopConn) ready(batch []byte) (ready, rest []byte) {
	ready, rest, c.waits = c.queue.Collect(batch, len(c.unsent) > 0, c.loop.buffer)
	return ready, rest
}

// send is write for replies that are not encrypted yet.
func (c *loopConn) send(b []byte, mayKeep bool) {
	if c.tls != nil {
		b = c.encrypt(b)
		mayKeep = !reused(b)
	}
	c.write(b, mayKeep)
}

// write writes b, and keeps what the socket does not take: in b itself if mayKeep is set, otherwise
// in a copy.
func (c *loopConn) write(b []byte, mayKeep bool) {
	if c.closed {
		return
	}
	var n int
	var errno syscall.Errno
	if len(c.unsent) == 0 {
		n, errno = rawWrite(c.fd, b)
	}
	c.took(b, n, errno, mayKeep)
}

// took handles the result of a write of b, and keeps what the socket did not take.
func (c *loopConn) took(b []byte, n int, errno syscall.Errno, mayKeep bool) {
	if errno != 0 && errno != unix.EAGAIN && errno != unix.EINTR {
		c.broken(os.NewSyscallError("write", errno))
		return
	}
	c.t.Counters.BytesWritten.Add(uint64(n))
	rest := b[n:]
	if len(rest) == 0 {
		return
	}
	// Small replies do not wait for memory. One client leaves few of them unread, but there may be thousands of such clients.
	if held := len(c.unsent) + len(rest); held > reply.FirstBuffer && len(b) <= 2*reply.LargeReply && c.granted == 0 && c.t.Budget.Spent() {
		c.crowded("unsent", held)
		c.close()
		return
	}
	c.queue.Written.Add(int64(n))
	before := cap(c.unsent)
	if mayKeep && len(c.unsent) == 0 {
		c.unsent, c.sent = b, n
	} else {
		c.unsent = buffers.Append(c.unsent, rest)
	}
	c.kept.Store(int64(len(c.unsent)))
	c.t.Budget.Add(cap(c.unsent) - before)
}

// writable writes more of what the socket did not take.
func (c *loopConn) writable() {
	n, errno := rawWrite(c.fd, c.unsent[c.sent:])
	switch {
	case errno == unix.EAGAIN || errno == unix.EINTR:
		return
	case errno != 0:
		c.broken(os.NewSyscallError("write", errno))
		return
	}
	c.t.Counters.BytesWritten.Add(uint64(n))
	c.sent += n
	c.queue.Written.Add(int64(n))
	c.unread = 0
	if c.sent == len(c.unsent) {
		c.t.Budget.Add(-cap(c.unsent))
		buffers.Put(c.unsent)
		c.unsent, c.sent = nil, 0
		c.kept.Store(0)
		c.last = c.t.host.Now()
		c.flush(nil)
		c.resume()
	}
	if c.closed {
		return // the deadline was removed
	}
	if c.ending {
		c.expire(c.t.host.Now() + int64(c.t.StallTimeout))
		c.finish()
		return
	}
	c.watch()
}

// Late replies, most of them from other nodes, arrive in bursts. With a ring, the loop writes
// the replies of all posted connections with one system call, like those of a group.
//
// A connection is posted only once at a time, and the loop handles the post before anything
// else for that connection, so nothing is written to it between the two steps.

// late is a connection with late replies to be written.
type late struct {
	c     *loopConn
	ready []byte
}

// collect gathers the late replies of a posted connection, for one write with those of other connections. It returns false, and does
// nothing, if the connection was posted for another reason.
func (l *loop) collect(c *loopConn) bool {
	if l.ring == nil || !c.waits || len(c.unsent) > 0 || !c.begun || c.ending || c.closed || c.stopped.Load() || c.killed.Load() {
		return false
	}
	ready, _ := c.ready(nil)
	if len(ready) == 0 {
		c.wrote()
		return true
	}
	c.t.Budget.Add(-len(ready)) // took counts what remains
	if c.tls != nil {
		ready = append(ready[:0], c.encrypt(ready)...)
		if c.closed {
			return true
		}
	}
	l.late = append(l.late, late{c, ready})
	if len(l.late) == groupConns {
		l.sendLate()
	}
	return true
}

// sendLate writes the collected replies. The connections continue only after that, because they
// may use the ring.
func (l *loop) sendLate() {
	list := l.late
	l.late = list[:0]
	if len(list) > 1 && l.ring != nil {
		for _, d := range list {
			l.ring.Send(d.c.fd, d.ready)
		}
		ring := l.do()
		for i, d := range list {
			n, errno := ring.Result(i)
			d.c.took(d.ready, n, errno, true)
		}
	} else {
		for _, d := range list {
			d.c.write(d.ready, true)
		}
	}
	for _, d := range list {
		if len(d.c.unsent) == 0 {
			l.keep(d.ready)
		}
		d.c.wrote()
	}
	clear(list)
}

// departure is a connection with replies in the loop's buffer, from the end of the previous
// departure to end, and the session in which they were composed.
type departure struct {
	c       *loopConn
	end     int
	session shard.Session
}

// postpone leaves the replies of a batch in the loop's buffer, to be written together with
// those of other connections. It returns false if they have to be written at once, because the
// connection does something else after that.
func (c *loopConn) postpone(b *Batch) bool {
	l, out := c.loop, b.Replies
	have := len(l.out)
	if !l.postpones || b.State != ReadMore || len(out) == 0 || len(out) > cap(l.out)-have || &out[0] != &l.out[:have+1][have] {
		return false
	}
	if c.waits || c.batchWaits || len(c.unsent) > 0 || c.stopped.Load() {
		return false
	}
	switch {
	case c.tls == nil:
		l.out = l.out[:have+len(out)]
	case sealedSize(len(out)) <= cap(l.out)-have:
		l.out = append(l.out, c.encrypt(out)...)
	default:
		return false
	}
	l.leaving = append(l.leaving, departure{c, len(l.out), b.Session})
	return true
}

// deliver writes the postponed replies, and sends the calls to other nodes.
func (l *loop) deliver() {
	l.worker.Flush()
	if len(l.leaving) == 0 {
		l.out = l.out[:0]
		return
	}
	live := l.t.host.Session()
	for _, d := range l.leaving {
		if d.session.Ended(live) && !d.c.closed {
			d.c.sessionEnded()
			d.c.close()
		}
	}
	var ring *uring.Ring
	if l.ring != nil && len(l.leaving) > 1 {
		from := 0
		for _, d := range l.leaving {
			fd := d.c.fd
			if d.c.closed {
				fd = -1 // another connection may have the same number now
			}
			l.ring.Send(fd, l.out[from:d.end])
			from = d.end
		}
		ring = l.do()
	}
	from := 0
	for i, d := range l.leaving {
		b := l.out[from:d.end]
		from = d.end
		l.leaving[i].c = nil
		if d.c.closed {
			continue
		}
		if ring != nil {
			n, errno := ring.Result(i)
			d.c.took(b, n, errno, false)
		} else {
			d.c.write(b, false)
		}
		if len(d.c.unsent) > 0 {
			d.c.watch()
		}
	}
	l.leaving, l.out = l.leaving[:0], l.out[:0]
}
