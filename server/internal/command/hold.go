package command

import (
	"bytes"
	"sync"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// The replies to writers wait until the copies of their keys are over; see server/owner/hold.go. A command only changes
// keys through an owner.Caller, which notes the wait. It is done wherever a reply leaves: in endRequest for clients, in
// peerConn.serve for other nodes, in later for commands in the background, and in asCaller for operators.

// heldReply is the wait of one reply.
type heldReply struct {
	owner.Hold
	node   *Node
	prompt bool
}

// takeHold returns nil if the commands of a caller may be acknowledged at once.
func (n *Node) takeHold(by *owner.Caller) *heldReply {
	if !by.Holds() {
		return nil
	}
	h := &heldReply{Hold: by.TakeHold(), node: n, prompt: by.Prompt}
	by.Prompt = false
	return h
}

// release passes a reply to send after the wait. It takes over the reply's memory.
func (h *heldReply) release(reply []byte, send func([]byte)) {
	began := time.Now()
	end := sync.OnceFunc(func() {
		left := h.Left()
		h.node.Stats.Latencies.Near.Add(time.Since(began)+left, 1)
		send(protocol.AddHold(reply, millisOf(left)))
	})
	if !h.prompt {
		h.Then(end)
		return
	}
	late := time.AfterFunc(shard.PromptReply, end)
	h.AfterRecalls(func() {
		late.Stop()
		end()
	})
}

func millisOf(d time.Duration) uint16 { return uint16((d + time.Millisecond - 1) / time.Millisecond) }

// passHold lets the reply to a request with H say how long the writer must wait, so that neither it nor the replies behind
// it are held. It follows a command that has succeeded. With q there may be no reply to say so.
func (n *Node) passHold(by *owner.Caller, echo *protocol.Echo) {
	if echo.Early && !echo.Quiet && by.Holds() {
		left := by.TakeHold().Left()
		n.Stats.Latencies.Near.Add(left, 1)
		echo.HoldMillis = max(echo.HoldMillis, millisOf(left))
	}
}

// passHoldSoon is passHold after a short wait for the holders, who usually reply long before their leases end.
func (n *Node) passHoldSoon(by *owner.Caller, echo *protocol.Echo) {
	if by.Recalls() {
		by.Prompt = echo.Early && !echo.Quiet
	} else {
		n.passHold(by, echo)
	}
}

// awaitHold is for a caller with a goroutine of its own. The wait is short, so nothing ends it early.
func (n *Node) awaitHold(by *owner.Caller, reply []byte) []byte {
	h := n.takeHold(by)
	if h == nil {
		return reply
	}
	released := make(chan []byte, 1)
	h.release(reply, func(reply []byte) { released <- reply })
	n.Owner.Holders().Deliver()
	return <-released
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

// holdReply holds back the reply to the current request. Later replies wait too, because a client takes the next reply as
// confirmation of a noreply write.
func (e *executor) holdReply(start replyStart) {
	e.recalled = e.recalled || e.owner.Recalls()
	h := e.node.takeHold(&e.owner)
	if h.Within(e.lastHold) {
		e.node.Stats.Latencies.Near.Add(h.Left(), 1)
		return
	}
	if e.conn.Waiting != start.slots {
		start.offset = 0 // a slot of this request has taken the earlier replies
	}
	own := bytes.Clone(e.out[start.offset:])
	e.out = e.out[:start.offset]
	if h.prompt {
		h.release(own, e.conn.Hold())
		return
	}
	e.lastHold = h.Hold
	h.release(nil, e.conn.Hold())
	e.out = append(e.out, own...)
}

// deliverNotices follows a batch.
func (e *executor) deliverNotices() {
	if e.recalled {
		e.recalled = false
		e.owner.Holders().Deliver()
	}
}
