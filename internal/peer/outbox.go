package peer

import (
	"encoding/binary"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/buffers"
)

const (
	writeChunk = 256 << 10 // must be written within times.write
	keepBuffer = 512 << 10 // larger buffers go to the shared pool
)

// outbox collects frames for one connection, so that many small ones go out in one write. Its
// owner guards it with a lock, under which an id is allocated, its frame added and the position
// stored.
//
// Positions count all bytes of the connection. INVARIANT: bytes below base may have been given
// to the kernel; buf[0] is at base, and nothing of buf was written.
//
// Either the flusher, a goroutine that may block, writes the outbox, or the goroutine that has
// just added frames does, as far as that is possible without blocking (writeNow). Only one at a
// time writes, and no frame is left behind:
//
//	1 P writes. 2 Q adds a frame and wakes the flusher, which finds a busy outbox and sleeps.
//	3 P looks for more frames before it finishes, and writes that of Q. If Q comes later, the
//	  flusher finds the outbox free.
type outbox struct {
	buf, spare []byte
	base       uint64
	writing    int           // bytes of the current write
	busy       bool          // there is a current write
	rest, full []byte        // what writeNow left to the flusher, and the buffer of that
	wake       chan struct{} // wakes the flusher; capacity 1
}

func newOutbox() outbox { return outbox{wake: make(chan struct{}, 1)} }

// add adds a frame and returns its position.
func (o *outbox) add(k Kind, id uint64, until int64, size int, parts ...[]byte) uint64 {
	at := o.end()
	o.buf = appendFrame(buffers.Grow(o.buf, frameHead+deadlineLen+size), k, id, until, size, parts...)
	return at
}

// setDeadline sets the deadline of a request that waits here.
func (o *outbox) setDeadline(at uint64, until int64) {
	binary.BigEndian.PutUint64(o.buf[at-o.base+frameHead:], uint64(until))
}

func (o *outbox) end() uint64  { return o.base + uint64(len(o.buf)) }
func (o *outbox) waiting() int { return len(o.buf) + o.writing }

// cancel overwrites the waiting frame at a position with one that is skipped. It returns false
// if the frame may have been sent.
func (o *outbox) cancel(at uint64) bool {
	if at < o.base {
		return false
	}
	o.buf[at-o.base+lengthLen] = byte(cancelled)
	return true
}

func (o *outbox) wakeFlusher() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// takeBuffer returns the waiting bytes, which count as sent from now on, or nil during another
// write.
func (o *outbox) takeBuffer() []byte {
	if o.busy || len(o.buf) == 0 {
		return nil
	}
	b := o.buf
	o.busy = true
	o.base += uint64(len(b))
	o.writing = len(b)
	o.buf, o.spare = o.spare[:0], nil
	return b
}

// nextWrite is takeBuffer for the flusher.
func (o *outbox) nextWrite() []byte {
	if b := o.rest; b != nil {
		o.rest = nil
		return b
	}
	return o.takeBuffer()
}

// leaveRest leaves to the flusher what writeNow could not write.
func (o *outbox) leaveRest(b []byte, n int) {
	o.rest, o.full, o.writing = b[n:], b, len(b)-n
	o.wakeFlusher()
}

func (o *outbox) written(b []byte) {
	o.writing, o.busy = 0, false
	if o.full != nil {
		b, o.full = o.full, nil
	}
	if cap(b) <= keepBuffer {
		o.spare = b[:0]
	} else {
		buffers.Put(b)
	}
}

// flush is the flusher: it writes the outbox until the connection is down, when done is closed,
// and returns an error of the connection. mu guards the outbox and down. room may be nil; it is
// called after each write.
func (o *outbox) flush(nc net.Conn, mu sync.Locker, down *bool, done <-chan struct{}, limit time.Duration, chunks *atomic.Uint64, room func()) error {
	for {
		mu.Lock()
		if *down {
			mu.Unlock()
			return nil
		}
		b := o.nextWrite()
		mu.Unlock()
		if len(b) > 0 {
			if err := writeAll(nc, b, limit, chunks); err != nil {
				return err
			}
		}
		mu.Lock()
		if len(b) > 0 {
			o.written(b)
		}
		more := len(o.buf) > 0 && !o.busy
		mu.Unlock()
		if room != nil {
			room()
		}
		if more {
			continue
		}
		select {
		case <-o.wake:
		case <-done:
			return nil
		}
	}
}

// writeNow writes the outbox as far as that is possible without blocking. mu guards the outbox,
// down and direct.
func (o *outbox) writeNow(mu sync.Locker, down *bool, direct **rawWriter) {
	for {
		mu.Lock()
		w := *direct
		if *down || w == nil {
			mu.Unlock()
			o.wakeFlusher()
			return
		}
		b := o.takeBuffer()
		mu.Unlock()
		if len(b) == 0 {
			return
		}
		n := w.write(b)
		mu.Lock()
		if n < len(b) {
			o.leaveRest(b, n)
			mu.Unlock()
			return
		}
		o.written(b)
		mu.Unlock()
	}
}

// writeAll writes b in chunks, each within a time limit. Full chunks are counted as a sign of
// life, as the kernel does not take many for a dead connection.
func writeAll(nc net.Conn, b []byte, limit time.Duration, chunks *atomic.Uint64) error {
	for len(b) > 0 {
		if err := nc.SetWriteDeadline(time.Now().Add(limit)); err != nil {
			return err
		}
		n, err := nc.Write(b[:min(len(b), writeChunk)])
		if err != nil {
			return err
		}
		if n == writeChunk {
			chunks.Add(1)
		}
		b = b[n:]
	}
	return nc.SetWriteDeadline(time.Time{})
}
