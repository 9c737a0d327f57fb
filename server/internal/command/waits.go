package command

import (
	"time"

	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/transport"
)

const (
	// shortPause is a wait for the disk or for other nodes that does not count. A pipeline has many, and a network can delay a request as long.
	shortPause = int64(50 * time.Millisecond)
	// socketBytes is about how much a client can write to a connection that is not read.
	socketBytes = 8 << 20
)

// waits finds out since when the requests of a connection may have waited, for owner.Sender. A pause also delays the requests that are still in
// the socket. So it counts until the socket is empty, or until more has been read than a socket holds.
type waits struct {
	paused, forMemory bool  // the connection pauses after the last batch
	lastBatch         int64 // its time
	used              int64 // bytes of all executed requests

	// current concerns the next request. following sums up the later pauses.
	current, following wait
}

type wait struct {
	since     int64
	forMemory bool
	end       int64 // in bytes of the connection; 0 if there is no wait
}

// beginBatch describes the wait of the requests that have arrived, which take so many bytes.
func (w *waits) beginBatch(now int64, arrived int, of *owner.Sender) {
	if w.forMemory || w.paused && now-w.lastBatch > shortPause {
		if w.following.end == 0 {
			w.following.since = w.lastBatch
		}
		w.following.forMemory = w.following.forMemory || w.forMemory
		w.following.end = w.used + int64(arrived) + socketBytes
	}
	if w.used >= w.current.end {
		w.current, w.following = w.following, wait{}
	}
	w.lastBatch = now
	of.Waited, of.Since, of.ForMemory = w.current.end != 0, w.current.since, w.current.forMemory || w.following.forMemory
}

func (w *waits) endBatch(b *transport.Batch) {
	w.used += int64(b.Used)
	w.paused, w.forMemory = b.State == transport.Blocked, b.Room > 0
}

// caughtUp forgets the waits of a connection, when all requests that its client has sent are executed.
func (w *waits) caughtUp() { w.current, w.following = wait{}, wait{} }
