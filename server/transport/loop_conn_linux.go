package transport

import (
	"net"
	"os"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/server/reply"
)

// loopConn is a connection that an event loop serves. Only the loop's goroutine uses it, except
// for the queue, which has its own lock, and the atomic fields.
type loopConn struct {
	connState
	queue reply.Queue
	loop  *loop
	fd    int

	early      []byte       // what the handshake read beyond its end
	in         []byte       // holds rest between batches; grows as requests arrive
	rest       []byte       // requests that were not executed yet
	more       bool         // rest may have complete requests, to be executed before reading
	unsent     []byte       // replies that the socket did not take
	sent       int          // bytes of unsent that were written since
	unread     int          // see reply.Unread; at the last deadline since the last write, otherwise 0
	kept       atomic.Int64 // len(unsent), for other threads
	paused     bool         // until other nodes have replied, or the disk, or there is memory
	begun      bool
	batchWaits bool   // replies of the last batch had to wait
	waits      bool   // replies may wait in the queue
	armed      uint32 // events that epoll watches for

	backlog positions
	memory  *memoryWait // nil unless it is paused for the budget

	deadline int64 // when the client has stalled for too long; 0 for never
	last     int64 // when the client last sent something or got a late reply
	ending   bool  // the client sends no more requests
	closed   bool

	posted  bool        // guarded by the loop's lock
	stopped atomic.Bool // stop was called
	killed  atomic.Bool
}

var (
	_ conn         = (*loopConn)(nil)
	_ reply.Outlet = (*loopConn)(nil)
)

// turn is how many batches of a connection are executed before other connections have
// their turn.
const turn = 4

func newLoopConn(l *loop, fd int, addr, local net.Addr) *loopConn {
	c := &loopConn{loop: l, fd: fd}
	c.queue.Init(c, l.t.MaxHeld, l.t.Budget)
	c.queue.StallTimeout = l.t.StallTimeout
	c.connState = newConnState(l.t, addr)
	c.replies, c.queue.Unread = &c.queue, func() int { return reply.Unread(fd) }
	c.queue.Kill = c.kill
	c.queue.Readable = func() bool { return reply.Readable(fd) }
	c.handler = l.worker.NewHandler(addr, local, &c.queue)
	return c
}

// Other threads call these methods, which only post the connection to its loop.

func (c *loopConn) stop()    { c.stopped.Store(true); c.loop.post(c) }
func (c *loopConn) kill()    { c.killed.Store(true); c.loop.post(c) }
func (c *loopConn) Write()   { c.loop.post(c) }
func (c *loopConn) Settled() { c.loop.post(c) }

// load returns how many replies wait and how many bytes are kept.
func (c *loopConn) load() (waiting, held int) {
	waiting, held = c.queue.Load()
	return waiting, held + int(c.kept.Load())
}

func (c *loopConn) writes() bool { return c.kept.Load() > 0 || c.queue.Waits() }

// wasPosted handles a post: the connection is new, replies became ready, or it has to end.
func (c *loopConn) wasPosted() {
	switch {
	case c.closed:
	case c.killed.Load():
		c.close()
	case !c.begun:
		c.begin()
	case c.ending:
		c.finish()
	case c.stopped.Load():
		c.flush(nil)
		if c.more {
			c.watch() // the requests that have arrived get a reply first: see feed
			c.unpause()
		} else {
			c.end()
		}
	case len(c.unsent) == 0: // otherwise writable continues
		c.flush(nil)
		c.wrote()
	}
}

// wrote continues after late replies were written, as far as the socket took them.
func (c *loopConn) wrote() {
	c.last = c.t.host.Now()
	if len(c.unsent) > 0 {
		c.watch()
	}
	c.unpause()
}

// unpause continues when other nodes have replied to enough requests, or the disk has.
func (c *loopConn) unpause() {
	if c.paused && !c.closed && !c.handler.Blocked() {
		c.resume()
	}
}

// begin adds the connection to its loop.
func (c *loopConn) begin() {
	l := c.loop
	for len(l.conns) <= c.fd {
		l.conns = append(l.conns, nil)
	}
	l.conns[c.fd] = c
	c.begun, c.armed, c.last = true, unix.EPOLLIN, c.t.host.Now()
	err := unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, c.fd, &unix.EpollEvent{Events: c.armed, Fd: int32(c.fd)})
	if err != nil {
		c.failed(os.NewSyscallError("epoll_ctl", err))
		c.close()
	} else if c.stopped.Load() {
		c.end()
	} else {
		c.awaitLogin(c.kill)
		c.feedEarly()
	}
}

// sends reports whether there is something to read, and the loop wants to read it now.
func (c *loopConn) sends(events uint32) bool {
	return events&unix.EPOLLIN != 0 && c.armed&unix.EPOLLIN != 0 && !c.more && !c.closed
}

func (c *loopConn) event(events uint32) {
	if events&unix.EPOLLOUT != 0 {
		c.writable()
	}
	switch {
	case c.closed:
	case c.paused && c.armed == unix.EPOLLIN:
		c.arm(unix.EPOLLET)
	case events&unix.EPOLLIN != 0 && c.armed&unix.EPOLLIN != 0:
		// It is read after the earlier requests are executed.
	case c.armed == unix.EPOLLET:
		// The requests that the client sent before it hung up are executed after the pause.
	case events&(unix.EPOLLHUP|unix.EPOLLERR) != 0:
		// There is nothing to read, and nothing can be written any more.
		c.broken(os.NewSyscallError("epoll", unix.ECONNRESET))
	}
}

// place returns the buffer for the next read: room, or the connection's own. It begins with the have bytes of an
// incomplete request.
func (c *loopConn) place(room []byte) (buf []byte, have int) {
	// Reads of a long pipeline mostly end inside a request. In the connection's small buffer, all further ones would be short.
	if have := len(c.rest); have > 0 && (len(c.in) >= len(room) || have > reply.FirstBuffer/2) {
		return c.in[:min(len(c.in), have+maxRead)], have
	}
	if c.t.Budget.Tight() { // what is read has to be kept, even if its request must wait
		room = room[:min(len(room), reply.FirstBuffer)]
	}
	return room, copy(room, c.rest)
}

// maxRead is how much is read at once of a large request.
const maxRead = 1 << 20

// received handles the result of a read, and sets the data of the arrival if there is something to execute.
func (c *loopConn) received(a *arrival, n int, errno syscall.Errno) {
	switch {
	case errno == unix.EAGAIN || errno == unix.EINTR:
	case errno != 0:
		c.failed(os.NewSyscallError("recv", errno))
		c.end()
	case n == 0:
		c.end()
	default:
		c.t.Counters.BytesRead.Add(uint64(n))
		c.backlog.read += int64(n)
		c.progress.add(n)
		a.data = a.buf[:a.have+n]
		if c.tls != nil {
			c.decrypt(a)
		}
	}
}

// resume continues with requests that have arrived, after earlier replies were written or other
// connections had their turn.
func (c *loopConn) resume() {
	if c.more && !c.ending && !c.closed && len(c.unsent) == 0 && !c.lacksMemory() {
		c.endPause()
		c.feed(c.rest, c.in)
	}
}

// feed executes the requests in data, which are at the beginning of buf: the connection's own
// buffer, or the loop's. It stops when the client does not take the replies, and when other
// connections have to get their turn. It returns Batch.Requests of the last batch, as an estimate of the work done.
func (c *loopConn) feed(data, buf []byte) (requests int) {
	used, awaitsRoom := 0, false
	var b Batch
	c.more, c.paused = false, false
	l := c.loop
	for round := 1; ; round++ {
		if c.backlog.overdue != 0 {
			c.reportOverdue(len(data) - used)
		}
		c.feedHandler(&b, data[used:], l.out[len(l.out):])
		requests, used = b.Requests, used+b.Used
		c.last, c.batchWaits, c.rest = b.Now, b.Waits, data[used:]
		if c.postpone(&b) {
			break
		}
		if b.Session.Ended(c.t.host.Session()) {
			c.sessionEnded()
			c.close()
			return requests
		}
		c.flush(b.Replies)
		if len(l.leaving) == 0 && cap(b.Replies) > cap(l.out) && reused(b.Replies) {
			l.out = b.Replies[:0] // the next large batch has room
		}
		if c.closed {
			return requests
		}
		// Replies that the socket does not take need no limit: nothing more is read until it
		// takes them.
		if b.State == Close || b.State == ReadMore && c.stopped.Load() || c.waits && c.exceeds(c.queue.Load()) {
			c.end()
			return requests
		}
		if b.State == Stream {
			c.detach()
			return requests
		}
		if b.State == ReadMore {
			break
		}
		if b.State == Blocked {
			c.more, c.paused = true, true
			break
		}
		if len(c.unsent) > 0 || b.State == Yield || round == turn {
			c.more = true
			if len(c.unsent) == 0 {
				c.t.Counters.Yields.Add(1)
				l.again = append(l.again, c)
			}
			break
		}
		if used < len(data) && !c.mayReply(b.Room) {
			c.more, awaitsRoom = true, true
			break
		}
	}
	if !c.keep(buf) {
		l.deliver()
		c.outOfRoom()
		return requests
	}
	if awaitsRoom {
		c.handler.AwaitsMemory()
		c.pauseFor(b.Room, true)
	}
	c.watch()
	return requests
}

// outOfRoom ends a connection whose request does not fit into the budget.
func (c *loopConn) outOfRoom() {
	c.crowded("arriving", len(c.rest))
	c.flush([]byte(noRoom))
	c.end()
}

// keep keeps the remaining requests in buf, with room for more, or pauses for that. It returns false if the connection has to end: see room.
func (c *loopConn) keep(buf []byte) bool {
	if len(c.rest) == 0 {
		c.trim()
		c.loop.keepInput(c.in)
		c.dropInput()
		return true
	}
	if own := len(c.in) > 0 && &buf[0] == &c.in[0]; !own && len(c.in) < len(c.rest) {
		c.loop.keepInput(c.in)
		release(c.in)
		c.in = c.loop.input(len(c.rest))
	}
	have := len(c.rest)
	if &c.in[0] != &c.rest[0] { // a large request stays where it is
		copy(c.in, c.rest)
	}
	if c.more { // nothing is read before the next batch
		c.in = c.shrunk(c.in, have)
		c.rest = c.in[:have]
		c.recount(len(c.in))
		return true
	}
	in, lacks, ok := c.room(c.in, have)
	c.in, c.rest = in, in[:have]
	if lacks > 0 {
		c.pauseFor(lacks, false)
	}
	return ok
}

// dropInput releases the connection's own buffer for requests.
func (c *loopConn) dropInput() {
	c.endPause()
	release(c.in)
	c.in, c.rest = nil, nil
	c.recount(0)
}

// watch sets the events that the connection waits for, and its deadline: the client may not
// stall within a request or a reply.
func (c *loopConn) watch() {
	if c.closed {
		return
	}
	var want uint32
	switch {
	case len(c.unsent) > 0:
		want = unix.EPOLLOUT // and the next requests are not read
	case !c.ending && (!c.paused || c.armed == unix.EPOLLIN):
		want = unix.EPOLLIN // most clients send nothing during a pause, so only an event changes that
	case !c.ending:
		want = unix.EPOLLET // a hang-up is reported anyway, and so only once
	}
	changed := want != c.armed
	if changed && !c.arm(want) {
		return
	}
	if c.ending {
		if changed && len(c.unsent) > 0 { // the client gets the full time to read a late reply
			c.expire(c.t.host.Now() + int64(c.t.StallTimeout))
		}
		return
	}
	inside := len(c.unsent) > 0 || len(c.rest) > 0 && !c.more || c.partial
	c.progress.await(inside && c.counted > 0 || len(c.unsent) > reply.FirstBuffer)
	switch {
	case inside:
		c.expire(c.t.host.Now() + int64(c.t.StallTimeout))
	case c.deadline != 0:
		c.expire(0)
	}
}

// arm changes the events that epoll watches for. It returns false if that has broken the connection.
func (c *loopConn) arm(events uint32) bool {
	c.armed = events
	err := unix.EpollCtl(c.loop.epoll, unix.EPOLL_CTL_MOD, c.fd, &unix.EpollEvent{Events: events, Fd: int32(c.fd)})
	if err != nil {
		c.broken(os.NewSyscallError("epoll_ctl", err))
	}
	return err == nil
}

// expire sets the deadline; 0 removes it.
func (c *loopConn) expire(deadline int64) {
	if (c.deadline != 0) != (deadline != 0) {
		if deadline != 0 {
			c.loop.timed++
		} else {
			c.loop.timed--
		}
	}
	c.deadline = deadline
}
