package command

import (
	"bytes"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// The replies to writers wait until the near copies of their keys are over; see server/owner/near.go. A command only changes keys
// through an owner.Caller, which notes the wait. It is done wherever a reply leaves: in endRequest for clients, in peerConn.serve for
// other nodes, in later for commands in the background, and in asCaller for operators. A command with the flag H passes it to its writer.

// mayGrantNear reports whether this node can answer for a copy. The owner checks the rest, but knows only the monotonic clock, by which
// a session or proof seems longer after the machine has slept.
func (e *executor) mayGrantNear() bool {
	n := e.node
	if !n.NearCopies || e.peerResult != nil || n.stopsSoon.Load() {
		return false
	}
	return n.Session.Outlasts(time.Now().Add(shard.NearWait))
}

// takeHold returns when the commands of a caller may be acknowledged, and counts the wait.
func (n *Node) takeHold(by *owner.Caller) time.Time {
	until := by.TakeHold()
	if left := time.Until(until); left > 0 {
		n.Stats.Latencies.Near.Add(left, 1)
	}
	return until
}

// passHold lets the reply to a request with H say how long the writer must wait, so that neither it nor the replies behind it are held. It
// follows a command that has succeeded. With q there may be no reply to say so.
func (n *Node) passHold(by *owner.Caller, echo *protocol.Echo) {
	if echo.Early && !echo.Quiet && by.Holds() {
		left := by.HoldLeft()
		n.takeHold(by)
		echo.HoldMillis = max(echo.HoldMillis, uint16((left+time.Millisecond-1)/time.Millisecond))
	}
}

// awaitHold is for a caller with a goroutine of its own. The wait is short, so nothing ends it early.
func (n *Node) awaitHold(by *owner.Caller) {
	if by.Holds() {
		time.Sleep(time.Until(n.takeHold(by)))
	}
}

// replyStart is where the reply to a request begins.
type replyStart struct{ offset, slots int }

func (e *executor) replyStart() replyStart { return replyStart{len(e.out), e.conn.Waiting} }

// endRequest follows each request of a client, so that no command has to think of the copies.
func (e *executor) endRequest(start replyStart) {
	if e.owner.Holds() {
		e.holdReply(start)
	}
}

// holdReply holds back the reply to the current request. Later replies wait too, because a client takes the next reply as confirmation
// of a noreply write.
func (e *executor) holdReply(start replyStart) {
	until := e.node.takeHold(&e.owner)
	if !until.After(e.heldUntil) {
		return // an earlier slot waits long enough
	}
	if e.heldUntil = until; e.conn.Waiting != start.slots {
		start.offset = 0 // a slot of this request has taken the earlier replies
	}
	own := bytes.Clone(e.out[start.offset:])
	e.out = e.out[:start.offset]
	e.conn.HoldUntil(until)
	e.out = append(e.out, own...)
}
