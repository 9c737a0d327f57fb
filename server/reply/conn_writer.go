package reply

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// ConnWriter writes a connection's replies through net.Conn. A writer blocks until the
// client has taken them.
type ConnWriter struct {
	Queue
	conn    net.Conn
	sent    *atomic.Uint64
	drained *sync.Cond // signalled when a writer stops, and when the last slot is done
}

var _ Outlet = (*ConnWriter)(nil)

// NewConnWriter returns an empty queue that writes to conn. A write fails if the client reads
// nothing for the timeout. The bytes written are added to sent.
func NewConnWriter(conn net.Conn, timeout time.Duration, sent *atomic.Uint64, maxHeld int, budget *Budget) *ConnWriter {
	w := &ConnWriter{conn: conn, sent: sent}
	w.Init(w, maxHeld, budget)
	w.StallTimeout = timeout
	w.Kill = func() { go w.kill() }
	w.SetSocket(conn)
	w.drained = sync.NewCond(&w.mu)
	return w
}

func (w *ConnWriter) kill() {
	_ = w.conn.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = cmp.Or(w.err, net.ErrClosed)
	w.drained.Broadcast()
}

// SetSocket names the connection that Unread and Readable ask, which with TLS is below the one that is written.
func (w *ConnWriter) SetSocket(conn net.Conn) {
	w.Unread = func() int { return UnreadOf(conn) }
	w.Readable = func() bool { return askSocket(conn, Readable, false) }
}

// Resume adds replies that another transport of the connection has not written.
func (w *ConnWriter) Resume(unsent []byte) { w.append(unsent) }

// Write is part of Outlet.
func (w *ConnWriter) Write() { go w.put(nil) }

// Settled is part of Outlet.
func (w *ConnWriter) Settled() { w.drained.Broadcast() }

// Flush writes a batch, or keeps it where it must wait. It is called by the
// connection's goroutine and blocks while the client does not read. Meanwhile the
// connection's requests are not read either.
func (w *ConnWriter) Flush(batch []byte) error {
	w.mu.Lock()
	if w.first != nil || w.writing {
		w.append(batch)
		batch = nil
	}
	for w.writing && len(w.ready) > FullBatch {
		w.drained.Wait()
	}
	if w.err != nil || w.writing || (len(batch) == 0 && len(w.ready) == 0) {
		err := w.err
		w.mu.Unlock()
		return err
	}
	w.writing = true
	w.mu.Unlock()
	return w.put(batch)
}

// put writes the ready replies, then the batch, then the replies that became ready
// meanwhile. The caller has set writing. A batch is only given while no slot is
// reserved, so nothing that belongs before it can have become ready.
func (w *ConnWriter) put(batch []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var spare []byte
	for w.err == nil && (len(w.ready) > 0 || len(batch) > 0) {
		out, kept := w.ready, len(w.ready)
		if kept > 0 {
			w.ready = spare[:0]
			spare = out
		} else {
			out, batch = batch, nil
		}
		w.mu.Unlock()
		err := w.send(out)
		w.budget.Add(-kept)
		w.mu.Lock()
		if err != nil {
			w.err = err
			// The remaining replies will never be sent. Closing wakes the connection's
			// goroutine, which may be reading.
			_ = w.conn.Close()
		}
	}
	if len(w.ready) == 0 && cap(w.ready) > KeepBuffer { // what a failure has left is in the budget until drop
		w.ready = nil
	}
	w.writing = false
	w.wakeStreams()
	w.drained.Broadcast()
	return w.err
}

const piece = 64 << 10

// send counts each piece, so that others see the progress.
func (w *ConnWriter) send(b []byte) error {
	for part := range slices.Chunk(b, piece) {
		n, err := Send(w.conn, part, w.StallTimeout)
		w.sent.Add(uint64(n))
		w.Written.Add(int64(n))
		if err != nil {
			return err
		}
	}
	return nil
}

// Send writes bytes in pieces. It fails if the client reads nothing for a whole timeout; a slow but
// steady client may take any time. As the socket takes more only in large steps, a timeout without
// a write is not enough: the client must not have read since the previous one either.
func Send(conn net.Conn, b []byte, timeout time.Duration) (sent int, err error) {
	unread := math.MaxInt // at the last timeout since the last write
	for len(b) > 0 {
		if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return sent, err
		}
		n, err := conn.Write(b[:min(len(b), piece)])
		sent += n
		b = b[n:]
		switch {
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
			return sent, err
		case n > 0:
			unread = math.MaxInt
		default:
			left := UnreadOf(conn)
			if left >= unread {
				return sent, NotRead(timeout)
			}
			unread = left
		}
	}
	return sent, nil
}

// UnreadOf is Unread for a connection.
func UnreadOf(conn net.Conn) int { return askSocket(conn, Unread, math.MaxInt) }

// askSocket calls ask with the descriptor of a connection. Without one, it returns the fallback.
func askSocket[T any](conn net.Conn, ask func(fd int) T, fallback T) T {
	result := fallback
	if c, ok := conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { result = ask(int(fd)) }) // fails if it is closed, like the next write
		}
	}
	return result
}

// NotRead is the error of a connection whose client read nothing for the timeout.
func NotRead(timeout time.Duration) error {
	return fmt.Errorf("the client read its replies too slowly or not at all for --stall-timeout %v: %w", timeout, os.ErrDeadlineExceeded)
}

// Await waits until a condition holds, or nothing can be written any more. The
// condition is checked whenever Settled is called.
func (w *ConnWriter) Await(condition func() bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.err == nil && !condition() {
		w.drained.Wait()
	}
}

// Idle waits until nothing is being written, and returns the error of a failed write.
// If no slot is reserved, all replies are written then.
func (w *ConnWriter) Idle() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.writing {
		w.drained.Wait()
	}
	return w.err
}

// Finish ends the queue when the client sends no more requests. It cancels parked reads, which
// get no lease, and waits up to patience for other late replies. Then it writes all ready
// replies.
func (w *ConnWriter) Finish(patience time.Duration) {
	w.Abandon()
	late := false
	timer := time.AfterFunc(patience, func() {
		w.mu.Lock()
		late = true
		w.drained.Broadcast()
		w.mu.Unlock()
	})
	defer timer.Stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.writing || (w.first != nil && !late && w.err == nil) {
		w.drained.Wait()
	}
	w.drop()
}
