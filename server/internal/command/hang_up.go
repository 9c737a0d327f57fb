package command

import (
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/server/transport"
)

// lastChangesFor limits how long the requests of a closed connection go on.
const lastChangesFor = 5 * time.Second

// disconnected cleans up after a client that sends no more requests. rest has the bytes that feed did not use.
//
// Their fills release their leases, or readers would wait for those keys until the leases expire. Their changes are executed if
// it was this node that made them wait:
//
//	1 A client sends `get k` and `delete k noreply`, and closes. 2 The delete waits for the get. 3 The reply to the get
//	cannot be written. A node alone would have executed the delete by then.
func (e *executor) disconnected(rest []byte, at clock.Reading) {
	e.conn.HangUp()
	e.unstage()
	e.closeLong()
	if e.watcher != nil {
		e.node.Watchers.Leave(e.watcher)
	}
	if e.auth.login != nil {
		return
	}
	var changes []byte
	for owed, more := e.conn.Paused() || e.room.delayed, true; more; {
		n, status := e.parser.Next(rest)
		req := e.parser.Request()
		more = status == protocol.Ready || status == protocol.Bad
		if more {
			e.releaseLease(req, at)
		} else if req, ok := e.parser.Unfinished(rest[n:]); ok {
			e.releaseLease(req, at)
		}
		owed = owed && req.Verb != protocol.VerbQuit
		if owed && status == protocol.Ready && e.outlivesClient(req) {
			changes = append(changes, rest[e.parser.Skipped():n]...)
		}
		rest = rest[n:]
	}
	if len(changes) > 0 && e.node.Budget.Take(len(changes)) {
		successor := newExecutor(e.node, reply.Discard(e.node.Budget))
		successor.conn.Succeed(&e.conn)
		successor.number, successor.owner.By, successor.owner.Sender = e.number, e.owner.By, e.owner.Sender
		e.node.background.Go(func() { successor.executeUnanswered(changes) })
	}
}

// outlivesClient reports whether a request changes values, begins no intent, and is within the client's rights.
func (e *executor) outlivesClient(req *protocol.Request) bool {
	if missing, _ := e.auth.missingRights(req); missing != 0 || req.Verb == protocol.VerbLW {
		return false
	}
	to := route.To(req.Verb)
	return to == route.All || to != route.Here && route.InOrder(req)
}

// executeUnanswered executes requests whose replies nobody reads. It polls, because the earlier requests notify the
// closed connection.
func (e *executor) executeUnanswered(requests []byte) {
	defer e.node.Budget.Add(-len(requests))
	defer e.unstage()
	for end := time.Now().Add(lastChangesFor); len(requests) > 0 && time.Now().Before(end); {
		used, state := e.feed(requests, e.node.Session.Read())
		requests, e.out = requests[used:], e.out[:0]
		if state == transport.Blocked {
			time.Sleep(50 * time.Microsecond)
		}
	}
}
