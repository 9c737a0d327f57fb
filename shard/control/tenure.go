package control

import (
	"time"

	"github.com/leasecache/leasecache/shard"
)

// Step is what a node does with a shard after its State has changed.
type Step uint8

const (
	Keep       Step = iota // nothing
	Close                  // another node owns it: close the gate, reject waiters, drop everything
	OpenCold               // this node owns it, with nothing in memory; drop what is there
	OpenMoved              // this node owns it, with the handover of the transfer Via; drop what is there
	RaiseEpoch             // this node still owns it, at a higher epoch: leases end, everything else stays
	GiveUp                 // this node owns it but has no handover: do not serve it, propose a Reset
)

// Next returns what a node does with a shard that it has open at an epoch, 0 if it is closed.
// mine is the node's live session, 0 if it has none. holds reports whether it has the complete
// handover of a transfer of this shard.
//
// Next depends on the newest State only: a node that lags or gets a snapshot does not see every
// entry. Handovers are kept by transfer, apart from the shard:
//
//	1 x moves from A to B; A's State lags behind. 2 x moves back to A at once, and A receives
//	  the handover. 3 A applies the first move: "x is B's, drop x". If that dropped the handover
//	  too, A would apply the second move and serve x without its intents.
func (st *State) Next(id shard.ID, mine shard.Session, open shard.Epoch, holds func(transfer uint64) bool) Step {
	s := &st.Shards[id]
	switch {
	case mine == 0 || s.Session != mine:
		if open == 0 {
			return Keep
		}
		return Close
	case open == s.Epoch:
		return Keep
	case open != 0 && open >= s.Since:
		return RaiseEpoch
	case s.Via == 0:
		return OpenCold
	case holds(s.Via):
		return OpenMoved
	}
	return GiveUp
}

// Start is what an owner has to know of a shard before it serves it.
type Start struct {
	Epoch      shard.Epoch
	DoubtBelow uint64
	// Closed is how long the shard sends readers to the source, from its first request on.
	// After a transfer the handover has that time.
	Closed time.Duration
	// Near is how long the first invalidation or intent has to wait for near sessions of the
	// former owner, from the first request on.
	Near     time.Duration
	Noted    shard.Note
	TagFloor uint64
	Via      uint64
}

// Start returns it for a shard that Next opens.
func (st *State) Start(id shard.ID) Start {
	s := &st.Shards[id]
	start := Start{
		Epoch: s.Epoch, DoubtBelow: s.DoubtBelow,
		Noted: s.Noted, TagFloor: s.TagFloor, Via: s.Via,
	}
	if s.Via == 0 {
		start.Closed = st.Settings.Closure(s.Noted.Bounded)
	}
	if s.NearWait > 0 {
		start.Near = st.Settings.Wait(s.NearWait)
	}
	return start
}
