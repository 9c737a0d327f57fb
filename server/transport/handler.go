package transport

import (
	"crypto/tls"
	"net"

	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/shard"
)

// Host is the server of the connections. Any thread may call its methods, which do not block.
type Host interface {
	// Now returns monotonic nanoseconds, of the same clock as Batch.Now.
	Now() int64
	// Session returns the current session of the node.
	Session() shard.Session
	// NewWorker returns the host's part of a thread. Event loops are numbered from 0; a
	// connection's own goroutine is OwnGoroutine.
	NewWorker(thread int) Worker
	// Connected gets the number of open connections, and how many of them are streams (see
	// Handler.Stream), whenever it changes. The transport's lock is held.
	Connected(open, streams int)
}

// OwnGoroutine is the thread number of a goroutine that serves a single connection.
const OwnGoroutine = -1

// Worker is the host's part of one thread that serves connections. Only that thread
// calls it, except for NewHandler.
type Worker interface {
	// NewHandler prepares the handler of a connection whose late replies go through the
	// queue. If the connection is rejected, nothing else of the handler is called.
	NewHandler(remote, local net.Addr, queue *reply.Queue) Handler
	// Prefetch gets the first requests of several connections before they are executed, to load
	// the memory for their keys at the same time.
	Prefetch(requests [][]byte)
	// Flush sends the handlers' calls to other nodes. It is called before the thread sleeps.
	Flush()
}

// Handler executes the requests of one connection. It is called by the thread that
// serves the connection, one call at a time.
type Handler interface {
	// Opened is called once, when the connection was accepted.
	Opened()
	// Secured is called after the TLS handshake, before the first Feed.
	Secured(tls.ConnectionState)
	// Overdue lets the next calls of Feed reject reads that begin within so many bytes of their buffer,
	// because the thread is overloaded and they have waited for too long.
	Overdue(bytes int)
	// Feed executes the complete requests at the beginning of buf, in order. It composes the
	// replies in room, or in new memory if room is too small.
	Feed(buf, room []byte) Batch
	// LoggedIn reports whether the client has logged in, or need not.
	LoggedIn() bool
	// Want returns how many more bytes are useful to read.
	Want() int
	// Size returns the length of the incomplete request, or 0 if that is not known yet.
	Size() int
	// AwaitsMemory reports that the connection pauses until the budget has room.
	AwaitsMemory()
	// Grant lets the next Feed compose the reply for which Batch.Room has asked.
	Grant()
	// ReleaseMemory releases the memory of the last request, because a connection may be idle for hours.
	ReleaseMemory()
	// Blocked reports whether Feed has to wait for replies of other nodes, or for the disk.
	Blocked() bool
	// Stream takes over the connection after a batch that ended with Stream, and writes
	// to it until it ends. It returns the error of a failed write.
	Stream(nc net.Conn) error
	// HungUp is called once when the client sends no more requests. rest has those that were
	// not executed.
	HungUp(rest []byte)
	// Closed is the last call. The reason is one of memcached's words.
	Closed(reason string)
}

// Batch is the result of Feed.
type Batch struct {
	Used     int    // bytes of requests that are done
	State    State  // how to continue
	Requests int    // executed; one less if the batch ended early
	Replies  []byte // replies that need not wait
	Room     int    // with FeedMore: the memory that the next reply needs first
	Waits    bool   // late replies will go through the queue
	Partial  bool   // the rest of a rejected request is still to arrive
	Refused  bool   // the client does not speak the protocol, and the connection ends

	Now     int64         // when the batch was executed
	Session shard.Session // the session of the batch: see Host.Session
}

// State is how a connection continues after a batch.
type State uint8

const (
	ReadMore State = iota // the rest is incomplete
	FeedMore              // write the replies, then feed the rest again
	Yield                 // the same, but other connections have their turn first
	Close                 // write the replies, then close
	Stream                // write the replies, then call Handler.Stream
	Blocked               // write the replies; feed the rest when Handler.Blocked is false
)
