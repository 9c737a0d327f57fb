package server

import (
	"fmt"
	"math"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/single"
)

// Keeper stores what a node must not forget, and knows the cluster.
type Keeper interface {
	owner.Keeper
	Node() string
	Cluster() string
	Map(addr string) shard.Map // for clients that reach this node at addr
	LongestIntent() time.Duration
}

// singleNodeKeeper is the Keeper of a node without a cluster, which always owns all shards.
type singleNodeKeeper interface {
	Session() shard.Session
	State(shard.ID) single.State
}

// openAllShards opens all shards, without an end.
func (s *Server) openAllShards(k singleNodeKeeper) error {
	h := s.Host()
	h.Extend(k.Session(), math.MaxInt64, math.MaxInt64)
	for id := range shard.ID(s.cfg.Keeper.Shards()) {
		st := k.State(id)
		if err := h.Open(id, owner.Start{Epoch: st.Epoch, DoubtBelow: st.DoubtBelow, Closed: st.Closed, Noted: st.Noted}); err != nil {
			return err
		}
	}
	return nil
}

// Host controls what a Server serves. Only one goroutine may use it.
type Host struct{ srv *Server }

// Host returns the control of what s serves.
func (s *Server) Host() Host { return Host{s} }

// Clock reads both clocks at the same time. Extend takes the end of a session by both.
func (h Host) Clock() (mono, wall int64) {
	t := time.Now()
	return h.srv.clock.of(t), t.UnixNano()
}

// Extend begins a session, or extends or continues it. It is suspended as soon as one of the clocks
// reaches the end. Extend returns false after Lapse.
func (h Host) Extend(id shard.Session, mono, wall int64) bool {
	s := h.srv
	s.sessionMu.Lock()
	defer s.sessionMu.Unlock()
	if !s.owner.Extend(id, mono) {
		return false
	}
	s.validity.Store(&sessionValidity{session: id, mono: mono, wall: wall, forever: mono == math.MaxInt64 && wall == math.MaxInt64})
	s.sessionOnce.Do(func() { close(s.hasSession) })
	_ = s.begun(id) // also if nothing asks Ready before the first shards move
	return true
}

// Suspend rejects all requests until Extend, and drops nothing; see owner.Owner.Suspend.
func (h Host) Suspend(id shard.Session) {
	s := h.srv
	s.sessionMu.Lock()
	defer s.sessionMu.Unlock()
	s.owner.Suspend(id)
	if s.validity.Load().session == id {
		s.validity.Store(&sessionValidity{})
	}
}

// Lapse ends a session and drops its state; see owner.Owner.Lapse.
func (h Host) Lapse(id shard.Session) {
	s := h.srv
	s.sessionMu.Lock()
	defer s.sessionMu.Unlock()
	s.owner.Lapse(id)
	if s.validity.Load().session <= id {
		s.validity.Store(&sessionValidity{})
	}
}

// Route sets the map by which requests are forwarded, if it is newer than the current one. The
// caller must not change the map afterwards.
func (h Host) Route(m shard.Map) error { return h.srv.routes.Set(m, h.srv.cfg.Keeper.Node()) }

// Leave closes a shard for a planned move and returns the handover for OpenMoved on the next
// owner; see owner.Owner.Leave. If the move is cancelled, Raise opens the shard again.
func (h Host) Leave(id shard.ID, at shard.Epoch) ([]byte, bool) {
	left, ok := h.srv.owner.Leave(id, at)
	if !ok {
		return nil, false
	}
	return left.Append(nil), true
}

// OpenMoved is Open with the handover of the former owner. It opens nothing if the handover
// cannot be decoded.
func (h Host) OpenMoved(id shard.ID, st owner.Start, moved []byte) error {
	left, err := lease.DecodeHandover(moved)
	if err != nil {
		return fmt.Errorf("shard %d: %w", id, err)
	}
	st.Moved = left
	return h.Open(id, st)
}

// Rest ends a session early, like Lapse, and returns the shards without outstanding writers.
func (h Host) Rest(id shard.Session) []shard.ID {
	s := h.srv
	s.sessionMu.Lock()
	defer s.sessionMu.Unlock()
	quiet := s.owner.Rest(id)
	if s.validity.Load().session <= id {
		s.validity.Store(&sessionValidity{})
	}
	return quiet
}

// Open, Raise and Close are those of owner.Owner.
func (h Host) Open(id shard.ID, st owner.Start) error { return h.srv.owner.Open(id, st) }
func (h Host) Raise(id shard.ID, to shard.Epoch)      { h.srv.owner.Raise(id, to) }
func (h Host) Close(id shard.ID)                      { h.srv.owner.Close(id) }

// Copy begins to copy the values of a shard that is about to move to another node. It returns nil
// unless the shard is served at that epoch.
func (h Host) Copy(id shard.ID, at shard.Epoch) *owner.Copy { return h.srv.owner.Copy(id, at) }

// Expect is called, by any goroutine, before this node replies that it is ready to take over a shard.
func (h Host) Expect(id shard.ID, at shard.Epoch) { h.srv.owner.Expect(id, at) }

// Receive is called, by any goroutine, with each batch of another node's Copy; see owner.Owner.Receive.
func (h Host) Receive(id shard.ID, at shard.Epoch, number uint64, batch []byte) (bool, error) {
	return h.srv.owner.Receive(id, at, number, batch)
}
