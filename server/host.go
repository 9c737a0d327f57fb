package server

import (
	"fmt"
	"math"
	"time"

	internode "github.com/leasecache/leasecache/internal/peer"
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

// Host lets the control plane decide what a Server serves. Only one goroutine may use it, except for Expect and Receive.
type Host struct{ srv *Server }

// Host returns the handle through which the control plane opens and closes the shards of s.
func (s *Server) Host() Host { return Host{s} }

// Clock reads both clocks at the same time. Extend takes the end of a session by both.
func (h Host) Clock() (mono, wall int64) {
	t := time.Now()
	return h.srv.clock.Of(t), t.UnixNano()
}

// Extend begins a session, or extends or continues it. It is suspended as soon as one of the clocks
// reaches the end. Extend returns false after Lapse.
func (h Host) Extend(id shard.Session, mono, wall int64) bool {
	s := h.srv
	if !s.session.Extend(id, mono, wall) {
		return false
	}
	s.sessionOnce.Do(func() { close(s.hasSession) })
	_ = s.begun(id) // also if nothing asks Ready before the first shards move
	return true
}

// Suspend rejects all requests until Extend; see owner.Owner.Suspend.
func (h Host) Suspend(id shard.Session) { h.srv.session.Suspend(id) }

// Lapse ends a session, drops its state, and waits until its near copies are over; see owner.Owner.Lapse.
func (h Host) Lapse(id shard.Session) { h.srv.session.End(id, h.srv.owner.Lapse) }

// Route sets the map by which requests are forwarded, if it is newer than the current one. The
// caller must not change the map afterwards.
func (h Host) Route(m shard.Map) error {
	self := h.srv.cfg.Keeper.Node()
	if err := h.srv.routes.Set(m, self); err != nil {
		return err
	}
	h.srv.owner.DropOvertaken(&m, self)
	h.srv.forwarder.MapChanged()
	return nil
}

// Leave closes a shard for a planned move and returns the handover for OpenMoved on the next
// owner; see owner.Owner.Leave. If the move is cancelled, Raise opens the shard again.
func (h Host) Leave(id shard.ID, at shard.Epoch) ([]byte, bool) {
	left, ok := h.srv.owner.Leave(id, at)
	if !ok {
		return nil, false
	}
	return left.Append(nil), true
}

// NearCopiesLeft returns how long clients may still have copies of a shard's values.
func (h Host) NearCopiesLeft(id shard.ID) time.Duration { return h.srv.owner.NearCopiesLeft(id) }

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
func (h Host) Rest(id shard.Session) (quiet []shard.ID) {
	h.srv.session.End(id, func(id shard.Session) { quiet = h.srv.owner.Rest(id) })
	return quiet
}

// Open starts to serve a shard. The control plane calls it after Extend, when the cluster has
// assigned the shard to this node's session; a node without a cluster opens all shards at its start.
// Open returns an error, and opens nothing, if there is no session or if the epoch is not above all
// epochs that the shard has had on this node.
func (h Host) Open(id shard.ID, st owner.Start) error { return h.srv.owner.Open(id, st) }

// Raise moves a shard to a higher epoch. The control plane calls it when the cluster has agreed on
// a new epoch and this node is still the owner, as after a cancelled move. The shard's leases end,
// and everything else stays. A shard that Leave has closed is served again. Raise ignores an epoch
// that is not higher.
func (h Host) Raise(id shard.ID, to shard.Epoch) { h.srv.owner.Raise(id, to) }

// Close stops serving a shard. The control plane calls it when another node has become the owner,
// and before it opens an open shard for a new tenure. When Close returns, no command can affect the
// shard, and its parked readers have been rejected.
func (h Host) Close(id shard.ID) { h.srv.owner.Close(id) }

// Copy begins to copy the values of a shard for its next owner. The control plane calls it in a
// planned move, before Leave, while the shard is still served. Copy returns nil if the shard is
// not open at that epoch, or is already being copied.
func (h Host) Copy(id shard.ID, at shard.Epoch) *owner.Copy { return h.srv.owner.Copy(id, at) }

// Expect prepares this node for a shard that is about to move here. Any goroutine may call it, before the node replies that it is
// ready.
func (h Host) Expect(id shard.ID, at shard.Epoch) { h.srv.owner.Expect(id, at) }

// Receive stores a batch of the current owner's Copy. The control plane calls it on the next owner,
// before OpenMoved, from any goroutine. Batches are numbered from 1, and a repeated one is ignored.
// False without an error means that the sender should retry the batch shortly.
func (h Host) Receive(id shard.ID, at shard.Epoch, number uint64, batch []byte) (bool, error) {
	return h.srv.owner.Receive(id, at, number, batch)
}

// AdvanceClock moves the clock of the keys ahead, never back, for tests of programs that use the cache. When it
// returns, all values, leases, intents and parked reads have expired whose time has come. In a cluster, the
// session of this node may have expired, too.
func (s *Server) AdvanceClock(by time.Duration) {
	s.clock.Advance(by)
	s.owner.Advance()
	s.owner.AwaitNearCopies() // their values may have expired
}

// Conversation returns the server's side of a connection from another node, for calls of
// internode.KindRequest. They need no login, because the port between nodes has checked the
// other node.
func (h Host) Conversation() internode.Conversation { return h.srv.commands.Conversation() }
