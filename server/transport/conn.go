package transport

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/leasecache/leasecache/internal/buffers"
	"github.com/leasecache/leasecache/server/reply"
)

// connState is the common state of connections. Only the thread that serves the connection uses
// it, except for guarded fields.
type connState struct {
	t        *Transport
	handler  Handler
	replies  *reply.Queue // nil during a handshake, and for a detached stream
	addr     net.Addr     // the client's, for the log
	out      []byte       // memory for replies, if the connection has its own
	counted  int          // bytes of its buffers that are counted in the budget
	partial  bool         // see Batch.Partial
	advanced bool         // a request was completed since the last call of room
	reason   string       // why the connection ended
	stream   bool         // see Handler.Stream; guarded by the transport's lock

	granted  int // bytes that are reserved in the budget for its next step
	progress progress

	tls       *tlsConn   // nil without TLS
	probation *probation // nil when it has ended
}

func newConnState(t *Transport, addr net.Addr) connState {
	return connState{t: t, addr: addr, reason: closedNormally, probation: &probation{accepted: time.Now()}}
}

// Reasons for the end of a connection, in memcached's words.
const (
	closedNormally = "normal"
	closedByError  = "error"
	closedByStop   = "shutdown"
	closedForIdle  = "idle_timeout"
)

// lastWords is how long a connection waits for late replies after its last request.
const lastWords = 5 * time.Second

// noRoom is the last reply to a client whose list of keys does not fit into the budget.
const noRoom = "SERVER_ERROR out of memory reading request\r\n"

func (c *connState) common() *connState { return c }

// feedHandler calls Handler.Feed, and stores the result in b.
func (c *connState) feedHandler(b *Batch, buf, room []byte) {
	if c.probation == nil {
		*b = c.handler.Feed(buf, room)
	} else {
		*b = c.feedOnProbation(buf, room)
	}
	c.partial, c.advanced = b.Partial, c.advanced || b.Used > 0
	if b.Refused {
		c.reason = closedByError
	}
}

// trim releases the memory that an idle connection does not need.
func (c *connState) trim() {
	c.handler.ReleaseMemory()
	if cap(c.out) > c.t.Budget.Keep() {
		buffers.Put(c.out)
		c.out = nil
	}
}

// exceeds reports whether a connection has to be closed because too many replies wait,
// or too many bytes of them are kept.
func (c *connState) exceeds(waiting, held int) bool {
	if waiting > c.t.MaxWaiting || held > 2*c.t.MaxHeld {
		c.reason = closedByError
		c.limited(logWaiting, slog.LevelWarn, "connection closed: it has too many pending replies",
			"waiting", waiting, "bytes", held)
		return true
	}
	if held > reply.FirstBuffer && c.t.Budget.Spent() {
		c.crowded("waiting", waiting, "bytes", held)
		return true
	}
	return false
}

// reportClosed notifies the handler.
func (c *connState) reportClosed() {
	c.endProbation()
	if c.progress.stalled.Load() {
		c.crowded("stalled_for", reply.Patience)
	}
	if c.reason == closedNormally && c.t.ctx.Err() != nil {
		c.reason = closedByStop
	}
	c.handler.Closed(c.reason)
}

// failed records the error that ends the connection.
func (c *connState) failed(err error) {
	if c.t.ctx.Err() != nil || c.progress.stalled.Load() {
		return // the server ended the connection
	}
	c.reason = closedByError
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		c.t.Counters.Stalled.Add(1)
		c.limited(logStalled, slog.LevelInfo, "connection ended", "error", err)
		return
	}
	c.t.Logger.Debug("connection ended", "peer", c.addr, "error", err)
}

// notSent is the error of a connection whose client stopped inside a request.
func (c *connState) notSent() error {
	return fmt.Errorf("the client did not send the rest of its request for --stall-timeout %v: %w", c.t.StallTimeout, os.ErrDeadlineExceeded)
}

// limited logs an event that the client caused, with a limited frequency.
func (c *connState) limited(kind logKind, level slog.Level, text string, args ...any) {
	c.t.logs[kind].Log(c.t.Logger, c.t.host.Now(), c.addr, level, text, args...)
}

// idled records that the connection is closed because the client sent nothing for the idle
// time.
func (c *connState) idled() {
	c.reason = closedForIdle
	c.t.Counters.Idle.Add(1)
	c.t.Logger.Debug("connection closed: it was idle", "peer", c.addr)
}

// sessionEnded records that the connection is closed because the node's session ended while its
// requests were executed.
func (c *connState) sessionEnded() {
	c.reason = closedByError
	c.limited(logSessionOver, slog.LevelInfo, "connection closed: the node's session ended before the replies were sent; their outcome is unknown to the client")
}

// crowded records that the connection is closed because the budget of all connections is used
// up.
func (c *connState) crowded(args ...any) {
	c.reason = closedByError
	c.t.Counters.Crowded.Add(1)
	c.limited(logCrowded, slog.LevelWarn, "connection closed: unread replies and incomplete requests of all connections take too much memory",
		append(args, "limit", c.t.Budget.Limit())...)
}

// reused reports whether the memory of a batch is used for the next one. A large one is
// released instead, so unsent replies can stay in it.
func reused(batch []byte) bool { return cap(batch) <= reply.LargestBatch }
