package command

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
)

// diskRead is the state of a connection whose requests need values from disk.
//
// Such a request is not executed. The connection pauses while other goroutines read its value, together with those of the
// requests behind it, and then repeats it. So requests take effect in their order, and the event loop serves other connections
// meanwhile.
type diskRead struct {
	fetch   *owner.Fetch // nil is none
	reading atomic.Bool  // see pause
	started bool         // by the current request
	needed  bool         // the current request, which is no get, must be repeated
	listed  bool         // the fetch is for all keys of the current get
}

const (
	fetchBytes = 256 << 10
	// Rows beyond one reply to another node would be read without being used, and read again for the next reply.
	peerFetchBytes = forward.BatchBytes * 3 / 2

	// After these times a value counts as lost. Requests of another node have one limit for all that arrived together, because
	// its renewals wait behind them.
	DiskReadLimit     = 2 * time.Second
	peerDiskReadLimit = 500 * time.Millisecond
)

// promote brings the value of the first key into memory, or returns false if the connection must pause first.
func (e *executor) promote(keys ...[]byte) bool {
	if e.disk.fetch.Promote(e.at.Now, keys[0]) {
		return true
	}
	if !e.fetch(keys) {
		return false
	}
	e.disk.fetch.Promote(e.at.Now, keys[0])
	return true
}

// fetch reads the values on disk of some keys, and of the next requests. It returns false if the connection must pause for that.
func (e *executor) fetch(keys [][]byte) (done bool) {
	size := fetchBytes
	if e.peerResult != nil {
		size = peerFetchBytes
	}
	f, more := e.owner.NewFetch(size), true
	for i := 0; more && i < min(len(keys), prefetchBytes); i++ {
		more = f.Add(e.at.Now, keys[i])
	}
	for rest := e.batch[e.raw.to:min(len(e.batch), e.raw.to+prefetchBytes)]; more; {
		key, n := protocol.GuessKey(rest)
		more = n > 0 && (len(key) == 0 || !looksLikeRead(rest) || f.Add(e.at.Now, key))
		rest = rest[n:]
	}
	e.disk.fetch = f
	switch {
	case f.Len() == 0:
		return true
	case e.peerResult != nil: // this connection has its own goroutine
		f.Read(peerDiskReadLimit - time.Duration(e.node.Clock.Now()-e.at.Now))
		return true
	}
	f.BeginRead(DiskReadLimit, e.pause())
	return false
}

// pause blocks the connection, inside its current request, until any goroutine calls resume.
func (e *executor) pause() (resume func()) {
	e.disk.started = true
	e.disk.reading.Store(true)
	e.node.background.Add(1)
	return func() {
		defer e.node.background.Done()
		e.disk.reading.Store(false)
		e.conn.Queue.Notify()
	}
}

// waitsForDisk reports whether a get must pause after an error of its next key. One whose keys have several owners first
// fetches those of this node, as it cannot pause later.
func (e *executor) waitsForDisk(keys [][]byte, err error) bool {
	if !e.node.HasDisk || len(keys) == 1 || e.disk.listed || e.peerResult != nil || !errors.Is(err, owner.ErrNotOwner) {
		return false
	}
	e.disk.listed = true
	return !e.fetch(keys)
}

// pauseForCompaction pauses a client's connection if err says that a durable write has to wait for the
// compaction of a journal, and reports whether it has done so. The request is repeated afterwards.
//
// A connection from another node is not paused, because it carries the requests of many clients. That
// node repeats the request instead; see forwardToOwner.
func (e *executor) pauseForCompaction(err error) bool {
	stall, isStall := errors.AsType[*durable.StallError](err)
	if !isStall || e.peerResult != nil {
		return false
	}
	resume := e.pause()
	go func() {
		stall.Wait()
		resume()
	}()
	return true
}
