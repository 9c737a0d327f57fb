package clock

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/proof"
	"github.com/leasecache/leasecache/shard"
)

// Session tells whether this node may serve its shards. It passes the control plane's decisions on to the owner of the shards.
type Session struct {
	clock    *Clock
	owner    *owner.Owner
	proofs   *proof.Table
	validity atomic.Pointer[validity]
	mu       sync.Mutex // held while a session begins, is extended or ends
}

// NewSession returns the state of a node that has no session yet.
func NewSession(c *Clock, w *owner.Owner, proofs *proof.Table) *Session {
	s := &Session{clock: c, owner: w, proofs: proofs}
	s.validity.Store(&validity{})
	return s
}

// validity is how long this node may serve. The owner of the shards checks the end by
// the monotonic clock, under the lock of each command. The wall clock is checked when the clock
// is read, once for a batch: it continues while a machine sleeps, and the monotonic clock does
// not.
type validity struct {
	session    shard.Session // 0 for none
	mono, wall int64         // the end by each clock, in nanoseconds
	forever    bool
}

func (v *validity) expired(mono, wall int64) bool { return mono >= v.mono || wall >= v.wall }

// Read returns the time for commands, and suspends the session if it has expired by the wall
// clock. The requests must have been received before: see the schedules in
// server/owner/gate.go. It may reject parked reads, so it must not be called under a lock.
//
//	1 The machine sleeps, and the monotonic clock stands still. Another node becomes the owner,
//	  because the leader's clock continued.
//	2 The machine wakes. By the monotonic clock the session is live.
//	3 A batch is received. The wall clock is past the end, so all gates are closed first. Other
//	  threads that find the same wait for that.
//	4 The batch is rejected. Setting the wall clock back does not help.
func (s *Session) Read() Reading {
	t := time.Now()
	at := s.clock.reading(t)
	current, wall := s.validity.Load(), t.UnixNano()
	s.proofs.CheckWall(wall)
	if current.expired(at.Now, wall) {
		at.Session = s.suspendExpired(at.Now, wall)
		return at
	}
	at.Session = current.session
	return at
}

// suspendExpired suspends the session if it has expired at the given time, and returns the live
// session.
//
//	1 Thread R reads the clock: the session has expired. 2 The session was extended just
//	  before. 3 R must not suspend it.
func (s *Session) suspendExpired(mono, wall int64) shard.Session {
	s.mu.Lock()
	defer s.mu.Unlock()
	current := s.validity.Load()
	if !current.expired(mono, wall) {
		return current.session
	}
	if current.session != 0 {
		s.owner.Suspend(current.session)
		s.validity.Store(&validity{})
	}
	return 0
}

// Live returns the current session. If the session of a batch has ended (see shard.Session.Ended),
// its replies are dropped and the connections closed, so that the outcome is unknown to the clients.
//
// No rule depends on this check. To the rules a late reply is a slow one, the process can be
// paused after the check as well, and replies that had to wait are sent without it. It is for
// people, who set timeouts and read logs:
//
//	1 A batch reads values. 2 The process is paused for a minute. Another node owns the shards, and
//	  acknowledges writes. 3 The process continues. Without the check its clients would get values
//	  that are a minute old.
func (s *Session) Live() shard.Session {
	current := s.validity.Load()
	if current.forever {
		return current.session
	}
	if t := time.Now(); current.expired(s.clock.Of(t), t.UnixNano()) {
		return 0
	}
	return current.session
}

// Outlasts reports whether the session and the proofs last beyond a time by the wall clock.
func (s *Session) Outlasts(t time.Time) bool {
	return t.UnixNano() <= min(s.validity.Load().wall, s.proofs.WallEnd())
}

// Extend begins a session, or extends or continues it, until one of the clocks reaches its end. It returns false for a session that
// has ended.
func (s *Session) Extend(id shard.Session, mono, wall int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.owner.Extend(id, mono) {
		return false
	}
	s.validity.Store(&validity{session: id, mono: mono, wall: wall, forever: mono == math.MaxInt64 && wall == math.MaxInt64})
	return true
}

// Suspend rejects all requests until Extend; see owner.Owner.Suspend.
func (s *Session) Suspend(id shard.Session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.owner.Suspend(id)
	if s.validity.Load().session == id {
		s.validity.Store(&validity{})
	}
}

// End ends a session by drop, which is the owner's Lapse or Rest, and waits until its near copies are over.
func (s *Session) End(id shard.Session, drop func(shard.Session)) {
	defer s.owner.AwaitNearCopies() // without the lock, which event loops take
	s.mu.Lock()
	defer s.mu.Unlock()
	drop(id)
	if s.validity.Load().session <= id {
		s.validity.Store(&validity{})
	}
}
