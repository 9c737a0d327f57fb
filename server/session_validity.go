package server

import (
	"time"

	"github.com/leasecache/leasecache/shard"
)

// sessionValidity is how long this node may serve. The owner of the shards checks the end by
// the monotonic clock, under the lock of each command. The wall clock is checked when the clock
// is read, once for a batch: it continues while a machine sleeps, and the monotonic clock does
// not.
type sessionValidity struct {
	session    shard.Session // 0 for none
	mono, wall int64         // the end by each clock, in nanoseconds
	forever    bool
}

func (v *sessionValidity) expired(mono, wall int64) bool { return mono >= v.mono || wall >= v.wall }

// readClock returns the time for commands, and suspends the session if it has expired by the wall
// clock. The requests must have been received before: see the schedules in
// server/owner/gate.go. It may reject parked reads, so it must not be called under a lock.
//
//	1 The machine sleeps, and the monotonic clock stands still. Another node becomes the owner,
//	  because the leader's clock continued.
//	2 The machine wakes. By the monotonic clock the session is live.
//	3 A batch is received. The wall clock is past the end, so all gates are closed first. Other
//	  threads that find the same wait for that.
//	4 The batch is rejected. Setting the wall clock back does not help.
func (s *Server) readClock() reading {
	t := time.Now()
	at := s.clock.reading(t)
	current, wall := s.validity.Load(), t.UnixNano()
	s.proofs.CheckWall(wall)
	if current.expired(at.now, wall) {
		at.session = s.suspendExpired(at.now, wall)
		return at
	}
	at.session = current.session
	return at
}

// suspendExpired suspends the session if it has expired at the given time, and returns the live
// session.
//
//	1 Thread R reads the clock: the session has expired. 2 The session was extended just
//	  before. 3 R must not suspend it.
func (s *Server) suspendExpired(mono, wall int64) shard.Session {
	s.sessionMu.Lock()
	defer s.sessionMu.Unlock()
	current := s.validity.Load()
	if !current.expired(mono, wall) {
		return current.session
	}
	if current.session != 0 {
		s.owner.Suspend(current.session)
		s.validity.Store(&sessionValidity{})
	}
	return 0
}

// liveSession returns the current session. The replies of a batch are sent only if it is still
// the session of the batch. Otherwise they are dropped and the connections closed, so that the
// outcome is unknown to the clients.
//
// No rule depends on this check. To the rules a late reply is a slow one, the process can be
// paused after the check as well, and replies that had to wait are sent without it. It is for
// people, who set timeouts and read logs:
//
//	1 A batch reads values. 2 The process is paused for a minute. Another node owns the shards, and
//	  acknowledges writes. 3 The process continues. Without the check its clients would get values
//	  that are a minute old.
func (s *Server) liveSession() shard.Session {
	current := s.validity.Load()
	if current.forever {
		return current.session
	}
	if t := time.Now(); current.expired(s.clock.of(t), t.UnixNano()) {
		return 0
	}
	return current.session
}
