package server

import (
	"bytes"
	"time"

	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// The replies to writers wait until the near copies of their keys are over; see server/owner/near.go.

// mayGrantNear reports whether this node can answer for a copy. The owner checks the rest, but knows only the monotonic clock, by which
// a session or proof seems longer after the machine has slept.
func (e *executor) mayGrantNear() bool {
	s := e.srv
	if _, noLog := s.cfg.Keeper.(singleNodeKeeper); noLog && !s.cfg.NoSuccessor || e.peerResult != nil || s.stopsSoon.Load() {
		return false
	}
	return s.session.Outlasts(time.Now().Add(shard.NearWait))
}

// takeHold returns when the commands of a caller may be acknowledged, and counts the wait.
func (s *Server) takeHold(by *owner.Caller) time.Time {
	until := by.TakeHold()
	if left := time.Until(until); left > 0 {
		s.stats.Latencies.Near.Add(left, 1)
	}
	return until
}

// awaitHold is for a caller with a goroutine of its own. The wait is short, so nothing ends it early.
func (s *Server) awaitHold(by *owner.Caller) {
	if by.Holds() {
		time.Sleep(time.Until(s.takeHold(by)))
	}
}

// replyStart is where the reply to a request begins.
type replyStart struct{ offset, slots int }

func (e *executor) replyStart() replyStart { return replyStart{len(e.out), e.waiting} }

// holdReply puts an empty slot before the reply to the current request, which a timer fills. That also holds back the later replies,
// as a request without a reply needs it (K5). The slot counts as outstanding, so that a connection with much behind it pauses.
func (e *executor) holdReply(start replyStart) {
	until := e.srv.takeHold(&e.owner)
	if !until.After(e.heldUntil) {
		return // an earlier slot waits long enough
	}
	if e.heldUntil = until; e.waiting != start.slots {
		start.offset = 0 // a slot of this request has taken the earlier replies
	}
	own := bytes.Clone(e.out[start.offset:])
	e.out, e.window = e.out[:start.offset], windowSize(e.srv.budget)
	outstanding, slot := e.countOutstanding(), e.reserveSlot(nil)
	e.out = append(e.out, own...)
	time.AfterFunc(time.Until(until), func() {
		outstanding.finished(slot)
		slot.Fill(nil)
	})
}
