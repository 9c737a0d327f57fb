package owner

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// The right to serve consists of a session with its end, and a gate for each shard. A
// command checks both under the lock under which it has its effect. So when a call that
// closes a gate returns, no command is between its check and its effect, and no other
// command can pass.
//
// The end of the session needs no such exclusion: a command may have its effect after the
// end. It is enough that the command's reading of the clock is from before the end, and was
// taken after the request had been received. Schedule (paused):
//
//	1 A batch is received, then the clock is read: the session is live.
//	2 The process is paused. The session expires. Another node opens the shard, with
//	  nothing in memory. A writer commits, and that node acknowledges its invalidation.
//	3 The process continues. A command of the batch takes the bucket's lock before Lapse
//	  does, and has its effect; or it had its effect before 2, and its reply is late.
//	4 Suspend closes the gate; when the node learns of 2, everything is dropped.
//
// This is equivalent to commands that had their effects just before the session ended, in
// the order in which they took the locks: the requests were sent before that, the replies
// arrive after it, and only commands with equally old readings see the effects. To the
// client it is a slow reply.
//   - A hit: it misses no invalidation that was acknowledged before the end. A later
//     invalidation was concurrent with the read.
//   - ld, lc, lt: the client committed before its request was received, so before another
//     node opened the shard. That node's values were loaded later.
//   - lw: its note is of an epoch that has ended. Either the note was recorded, and the new
//     owner is in doubt, or closed for longer than the intent's writer may take; or the
//     command is rejected.
//   - ls: the stored value is older than the next opening of the shard, also on this node,
//     so it is void.
//
// If the clock were read before the request is received, the first of these would be wrong:
// 1 the clock is read · 2 another owner acknowledges an invalidation · 3 a read arrives and
// hits the old value.

// session is the current session of this Owner. Its lock is taken before a bucket's.
type session struct {
	mu    sync.Mutex
	id    shard.Session // 0 is none
	ended shard.Session // the newest session that has ended; calls for it and for older ones are ignored
	until atomic.Int64  // as in the buckets, for readers without a lock
}

// Suspend closes all gates and rejects the parked readers. The values stay (but see suspended.go), and Extend
// opens the gates again. It ignores other sessions than the current one.
func (w *Owner) Suspend(id shard.Session) {
	w.session.mu.Lock()
	defer w.session.mu.Unlock()
	if w.session.id != id {
		return
	}
	w.session.until.Store(0)
	for i := range w.buckets {
		b := &w.buckets[i]
		b.mu.Lock()
		b.mu.until = 0
		if !b.mu.stopped {
			for _, s := range b.shards {
				if s.open {
					s.table.Close(lease.NotOwner)
				}
				w.dropInTransit(s, w.clock())
			}
		}
		b.mu.Unlock()
	}
}

// Extend begins a session, or extends or continues it: until the time until, by Clock, commands
// are served in open shards. It returns false if Lapse has ended the session: then all state was
// dropped, and the caller must release it.
func (w *Owner) Extend(id shard.Session, until int64) bool {
	w.session.mu.Lock()
	defer w.session.mu.Unlock()
	if id <= w.session.ended {
		return false
	}
	continues := w.session.id == id
	w.session.id = id
	w.session.until.Store(until)
	for i := range w.buckets {
		b := &w.buckets[i]
		b.mu.Lock()
		if !b.mu.stopped {
			if continues && b.mu.until == 0 { // values may have arrived since Suspend
				for _, s := range b.shards {
					w.dropInTransit(s, w.clock())
				}
			}
			b.mu.until = until
			if b.mu.wakeAt == 0 { // the timer may have fired just before, when the session had expired
				for _, s := range b.shards {
					if s.open {
						w.wake(b, s.table.NextDue())
					}
				}
			}
		}
		b.mu.Unlock()
	}
	return true
}

// Lapse ends a session. It closes all gates, rejects the parked readers, and drops all state
// for good. When it returns this is done, even if another call did it. It ignores sessions
// that have ended already or are unknown.
func (w *Owner) Lapse(id shard.Session) { w.lapse(id, func(*localShard) {}) }

// Rest ends a session before its time, for a clean stop. It returns the shards that were open
// and have no outstanding writers. It checks that and closes the gate under one lock, so that
// no writer can begin in between.
func (w *Owner) Rest(id shard.Session) (calm []shard.ID) {
	now := w.clock()
	w.lapse(id, func(s *localShard) {
		if now < s.bucket.mu.until && s.open {
			s.table.Advance(now)
			if s.table.Quiet(now) {
				calm = append(calm, s.id)
			}
		}
	})
	return calm
}

// lapse ends a session, and calls look for each shard before it closes the gate.
func (w *Owner) lapse(id shard.Session, look func(*localShard)) {
	w.session.mu.Lock()
	defer w.session.mu.Unlock()
	w.session.ended = max(w.session.ended, id)
	if w.session.id == 0 || w.session.id > id {
		return
	}
	w.session.id = 0
	w.session.until.Store(0)
	for i := range w.buckets {
		b := &w.buckets[i]
		b.mu.Lock()
		if !b.mu.stopped { // Stop has already rejected the parked readers, with another reason
			for _, s := range b.shards {
				look(s)
				w.close(s)
			}
		}
		b.mu.until = 0
		b.mu.Unlock()
	}
	if store := w.Durable(); store != nil {
		store.EndSession()
	}
}

// Start is the state in which a shard begins to be served.
type Start struct {
	Epoch      shard.Epoch
	DoubtBelow uint64          // writers with fenced intents below this token may still commit; 0 for none
	Closed     time.Duration   // how long the shard stays closed for bounded intents of a former owner
	Noted      shard.Note      // what the keeper has already recorded
	Moved      *lease.Handover // the handover of the former owner; nil if there is none or it was lost
}

// Open begins to serve a shard in the state st. It drops everything in memory from former
// tenures, also values that were moved away and back; adoptKept has the exception. The closure counts from now on, because
// the shard was not served before. It fails, and opens nothing, without a session or if the
// epoch is not above all epochs that the shard had here.
func (w *Owner) Open(id shard.ID, st Start) error {
	now := w.clock()
	s := &w.shards[id]
	b := s.bucket
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.mu.until == 0:
		return b.notServedError(now)
	case uint32(st.Epoch) <= s.tokens.Epoch():
		return fmt.Errorf("shard %d cannot be opened at epoch %d: it had epoch %d here", id, st.Epoch, s.tokens.Epoch())
	case st.Moved != nil && st.Moved.Newest() >= lease.FirstToken(uint32(st.Epoch)):
		return fmt.Errorf("shard %d cannot be opened at epoch %d: the handover already has tokens of that epoch", id, st.Epoch)
	}
	w.close(s)
	start := lease.Start{DoubtBelow: lease.Token(st.DoubtBelow)}
	if st.Closed > 0 {
		start.ClosedUntil = now + int64(st.Closed)
	}
	s.table.Restart(uint32(st.Epoch), start)
	had := s.kept
	s.openedEmpty = !s.adoptKept(&st)
	if s.durable != nil {
		s.durable.table.Forget()
		s.durable.unadopted = !s.openedEmpty
	}
	s.knownFloor = s.table.Floor()
	if had.epoch != 0 && had.floor != s.knownFloor { // the kept values were not adopted
		w.sweepSoon(b)
	}
	if st.Moved != nil {
		s.table.TakeOver(now, st.Moved)
		w.wake(b, s.table.NextDue())
	} else if !s.openedEmpty {
		s.table.KeepHistory(now, had.history)
	}
	s.tenure, s.noted, s.open, s.opened = st.Epoch, st.Noted, true, now
	s.opening = w.openings.Add(1)
	w.updateVouching(s)
	w.weigh(s)
	return nil
}

// Raise moves a shard to a higher epoch under this owner, and opens it if a planned move had
// closed it. Leases end, everything else stays. It ignores epochs that are not higher.
func (w *Owner) Raise(id shard.ID, to shard.Epoch) {
	s := &w.shards[id]
	s.bucket.mu.Lock()
	from := s.tenure
	s.bucket.mu.Unlock()
	w.raiseTo(s, from, to)
}

// Close stops serving a shard. When it returns no command can have an effect on the shard,
// parked readers have been rejected, and its state in memory will never be shown.
func (w *Owner) Close(id shard.ID) {
	s := &w.shards[id]
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if !s.bucket.mu.stopped { // after Stop the readers have been rejected, and the state stays for lists
		w.close(s)
	}
}

// close closes the gate and drops the state of the shard. Its values are removed in the
// background; the next Open makes the remaining ones void, because its epoch is above their
// versions. The bucket is locked.
func (w *Owner) close(s *localShard) {
	if !s.open && !s.moving {
		return
	}
	if s.moving {
		w.reportLeftBehind(s)
	}
	s.open, s.moving, s.noted = false, false, shard.Note{}
	w.updateVouching(s)
	s.table.Close(lease.NotOwner)
	s.table.Forget()
	s.store.rows.Clear()
	if c := s.store.copy; c != nil && c.listed {
		go c.purge()
	} else {
		w.sweepSoon(s.bucket)
	}
	s.store.copy = nil
	w.weigh(s)
}

// ErrStopping is the ErrUnavailable of a node that is stopping.
var ErrStopping = unavailable("the node is stopping")

// checkGate returns why a command may have no effect in the shard, or nil. The bucket is locked.
func (s *localShard) checkGate(now int64) error {
	b := s.bucket
	switch {
	case now < b.mu.until && s.open:
		return nil
	case now < b.mu.until && s.moving:
		return errMoving
	}
	return b.notServedError(now)
}

// notServedError says why a command for a shard that is not served is rejected. The bucket is
// locked.
func (b *bucket) notServedError(now int64) error {
	switch {
	case b.mu.stopped:
		return ErrStopping
	case now >= b.mu.until:
		return ErrNoSession
	}
	return ErrNotOwner
}
