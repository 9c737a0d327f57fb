package transport

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"time"

	"github.com/leasecache/leasecache/internal/buffers"
	"github.com/leasecache/leasecache/server/reply"
)

// goroutineConn is a connection with its own goroutine, which reads, calls the handler, and
// writes the replies.
type goroutineConn struct {
	connState
	nc     net.Conn
	wire   *wire // below nc, if the port has TLS
	queue  *reply.ConnWriter
	worker Worker
	bound  boundary // of the next read
	quiet  int      // parts of the idle time since the client last sent something
}

var _ conn = (*goroutineConn)(nil)

// boundary is the meaning of the deadline of a read.
type boundary uint8

const (
	unbound    boundary = iota
	stalling            // the client must send the rest of a request
	idlePasses          // a part of the idle time
)

func newGoroutineConn(t *Transport, nc net.Conn) *goroutineConn {
	c := &goroutineConn{nc: nc, worker: t.host.NewWorker(OwnGoroutine)}
	c.queue = reply.NewConnWriter(nc, t.StallTimeout, &t.Counters.BytesWritten, t.MaxHeld, t.Budget)
	c.connState = newConnState(t, nc.RemoteAddr())
	c.replies = &c.queue.Queue
	c.handler = c.worker.NewHandler(c.addr, nc.LocalAddr(), &c.queue.Queue)
	return c
}

func (c *goroutineConn) stop()                     { _ = c.nc.SetReadDeadline(time.Now()) }
func (c *goroutineConn) kill()                     { _ = c.nc.Close() }
func (c *goroutineConn) load() (waiting, held int) { return c.queue.Load() }
func (c *goroutineConn) writes() bool              { return c.queue.Waits() }

// serve runs until the connection ends. Errors of the client or the network end only
// this connection.
func (c *goroutineConn) serve() {
	buf := make([]byte, reply.FirstBuffer)
	have := 0
	defer func() {
		c.end(buf[:have])
		release(buf)
	}()
	c.awaitLogin(c.kill)
	for {
		if err := c.limit(have > 0 || c.partial); err != nil || c.t.ctx.Err() != nil {
			return
		}
		c.progress.await(have >= reply.FirstBuffer)
		n, err := c.nc.Read(buf[have:])
		c.progress.add(n)
		c.progress.await(false)
		have += n
		c.t.Counters.BytesRead.Add(uint64(n))
		if n == 0 && c.bound == idlePasses && errors.Is(err, os.ErrDeadlineExceeded) {
			if c.idle() {
				return
			}
			continue
		}
		if n > 0 {
			c.quiet = 0
			used, state := c.execute(&buf, &have)
			if used > 0 { // an incomplete request stays where it is
				have = copy(buf, buf[used:have])
			}
			switch state {
			case Close:
				return
			case Stream:
				have = 0
				c.runStream()
				return
			}
		}
		if err != nil {
			if failed := c.queue.Failed(); failed != nil {
				err = failed // the write failed first, and closed the connection under the read
			} else if errors.Is(err, os.ErrDeadlineExceeded) {
				err = c.notSent()
			}
			if !errors.Is(err, io.EOF) {
				c.failed(err)
			}
			return
		}
		if !c.makeRoom(&buf, have) {
			return
		}
	}
}

// makeRoom is room, and waits for the memory. It returns false if the connection has to end.
func (c *goroutineConn) makeRoom(buf *[]byte, have int) bool {
	for {
		next, lacks, ok := c.room(*buf, have)
		*buf = next
		switch {
		case !ok:
			c.crowded("arriving", have)
			_ = c.queue.Flush([]byte(noRoom)) // the client may be gone
			return false
		case lacks == 0:
			return true
		case !c.t.Budget.Await(c.t.ctx, lacks, c.counted):
			return false
		}
		c.granted = lacks
	}
}

// compose lets the handler make a batch. A large one counts in the budget until it is written, in place of its reservation.
func (c *goroutineConn) compose(b *Batch, requests []byte) {
	c.t.Budget.BeginBatch()
	defer c.t.Budget.EndBatch()
	c.feedHandler(b, requests, c.out)
	if size := cap(b.Replies); size > reply.LargeReply || c.granted > 0 {
		c.t.Budget.Add(size - c.granted)
		c.granted = size
	}
}

// flush writes the batch from compose.
func (c *goroutineConn) flush(batch []byte) error {
	c.out = batch[:0]
	if c.granted == 0 {
		return c.queue.Flush(batch)
	}
	c.progress.await(true)
	err := c.queue.Flush(batch)
	c.progress.await(false)
	c.t.Budget.Add(-c.granted)
	c.granted = 0
	if cap(batch) > 2*c.t.Budget.Batch() {
		buffers.Put(batch)
		c.out = nil
	}
	return err
}

// execute calls the handler until all complete requests are executed. The handler returns early
// when there is much to write. Before it waits for memory, it may move the remaining requests to a smaller buffer.
func (c *goroutineConn) execute(buf *[]byte, have *int) (used int, state State) {
	for {
		var b Batch
		c.compose(&b, (*buf)[used:*have])
		used += b.Used
		if b.Session.Ended(c.t.host.Session()) {
			c.sessionEnded()
			c.kill()
			c.worker.Flush()
			return used, Close
		}
		c.worker.Flush() // only now, because replies of this batch may leave with those of other nodes
		if err := c.flush(b.Replies); err != nil {
			c.failed(err)
			return used, Close
		}
		if c.exceeds(c.load()) {
			return used, Close
		}
		if b.Room > 0 {
			*have, used = copy(*buf, (*buf)[used:*have]), 0
			*buf = c.shrunk(*buf, *have)
			c.recount(len(*buf))
			if c.queue.AwaitRoom(c.t.ctx, b.Room, c.counted) { // otherwise the node stops, or the next write fails
				c.granted = b.Room
			}
			c.handler.Grant()
		}
		switch b.State {
		case ReadMore, Close, Stream:
			return used, b.State
		case Blocked:
			c.queue.Await(func() bool { return !c.handler.Blocked() })
		case Yield:
			c.t.Counters.Yields.Add(1)
			runtime.Gosched()
		}
	}
}

// limit sets a deadline for the rest of an incomplete request. Each read renews it. Between
// requests the deadline is that of idle, which reads do not change.
//
// Stop wakes reads with a deadline in the past, which limit may remove. So the goroutine checks
// for a stop after limit, and before it reads:
//
//	1 The connection is busy. 2 Stop ends the context, then sets the deadline.
//	3 The connection has finished, and removes the deadline for its next read.
//	4 Nothing would wake that read.
//
// idle also removes the deadline, as in step 3.
func (c *goroutineConn) limit(inside bool) error {
	part := c.t.IdleTimeout / idleParts
	switch {
	case inside:
		c.bound = stalling
		return c.nc.SetReadDeadline(time.Now().Add(c.t.StallTimeout))
	case part > 0 && c.bound != idlePasses:
		c.bound = idlePasses
		return c.nc.SetReadDeadline(time.Now().Add(part))
	case part == 0 && c.bound != unbound:
		c.bound = unbound
		return c.nc.SetReadDeadline(time.Time{})
	}
	return nil
}

// idleParts is the number of parts in which the idle time is measured, so that requests need
// not move the deadline. A connection is closed after the whole idle time, and at most one part
// more.
const idleParts = 4

// idle reports whether to close the connection. It runs after each part of the idle time. A client that waits for a reply is not idle.
func (c *goroutineConn) idle() bool {
	c.bound = unbound
	if c.queue.Waits() {
		c.quiet = 0
	} else {
		c.quiet++ // the first part had begun before the last request
	}
	if c.quiet <= idleParts || c.t.ctx.Err() != nil {
		return false
	}
	c.idled()
	return true
}

// runStream gives the connection to its handler.
func (c *goroutineConn) runStream() {
	if err := c.queue.Idle(); err != nil {
		c.failed(err)
		return
	}
	if c.wire != nil {
		c.wire.patience = 0 // the handler sets its own deadlines
	}
	c.t.streaming(&c.connState)
	if err := c.handler.Stream(c.nc); err != nil {
		c.failed(err)
	}
}

func (c *goroutineConn) end(rest []byte) {
	c.handler.HungUp(rest)
	c.queue.Finish(lastWords)
	c.reportClosed()
	c.recount(0)
	if c.tls != nil {
		c.wire.patience = lingerTime
		_ = c.tls.CloseWrite() // the client may be gone
	}
	_ = c.nc.Close() // an error has no effect any more
	c.t.forget(c)
}
