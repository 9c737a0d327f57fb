package control

import (
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// State is what the cluster agrees on. Its fields are read-only; only Apply changes them. The
// zero State is that of an empty log.
//
// Invariants (Check tests them all):
//
//	S1 A shard belongs to a session that has not ended, or to none.
//	S2 Epochs only grow, with every new session of a shard and with every end of a planned move.
//	S3 A session ends only by Expire, which names a sequence, and by Release from its holder.
//	S4 What may be outstanding is in Noted or below DoubtBelow until a fence, or an owner that
//	   finds nothing outstanding, clears it.
type State struct {
	Cluster     string // its id; "" before the first entry
	Incarnation uint64 // changes with a recovery: nodes of different incarnations do not connect
	Settings    Settings
	Index       uint64 // of the newest applied entry
	Term        uint64 // of the newest leader
	Leader      string // its node
	Version     uint64 // of the Map; grows with every change

	Members  map[string]Member
	Sessions map[shard.Session]Session
	Shards   []Shard
	Removed  []RemovedNode // the newest last
	Users    Users
	Followed Followed
	Durable  shard.Declaration
	Offline  map[shard.ID][]Copy
}

// Member is a node. Birth is the random id of its data directory: another directory under the
// same name is another node, which does not know what the first one promised.
type Member struct {
	Birth    string
	Peer     string // host:port for other nodes
	Client   string // host:port for clients
	Admin    string // host:port, or "" without one
	Weight   uint64 // its share of the shards, in bytes of memory; but see RestingWeight
	Draining bool   // shall own nothing
	Removed  bool   // gets no more renewals, and is deleted with its last session
	Session  shard.Session
	// Of the newest registration, even if its session has ended: a random number of the
	// process, and the count of its registrations; see JournalID.
	Life, Count uint64
}

const mebibyte = 1 << 20

// RestingWeight is the weight of a node that wants shards only if no other node can take them: its memory in MiB. No node has so few bytes.
func RestingWeight(memory uint64) uint64 { return min(memory/mebibyte, mebibyte-1) }

// Memory returns the bytes that the member's weight stands for.
func (m Member) Memory() uint64 {
	if m.Weight < mebibyte {
		return m.Weight * mebibyte
	}
	return m.Weight
}

// Session is a node's right to serve for a limited time. Its number is the index of its
// registration, so numbers are unique.
type Session struct {
	Node string // "": held by nodes unknown to a recovery, which waits for it
	// The process and the registration to which it was granted.
	Life, Count uint64
	TTL         time.Duration // from sending a renewal, by the holder's clocks
	Wait        time.Duration // from applying a renewal, by the leader's clock
	Seq         uint64        // of the newest renewal; it only grows
	Draining    bool          // shall own nothing, as its holder is about to stop
}

// Shard is the owner of a shard and what it must know before it serves.
type Shard struct {
	Session shard.Session // 0: none
	Epoch   shard.Epoch
	// Since is the first epoch of the owner's tenure: what it has in memory from epochs since
	// then is still valid. Via is the transfer that began the tenure, or 0.
	Since shard.Epoch
	Via   uint64

	Noted      shard.Note
	Notes      uint64        // counts the notes: see Quiet
	DoubtBelow uint64        // fenced intents below it may be outstanding; 0: none. Only a fence clears it
	TagFloor   uint64        // tagged items with an older token are invalid
	NearWait   time.Duration // how long near sessions of the former owner may still last
	Transfer   Transfer      // the current planned move

	// These are zero while no key is durable.
	Values uint64  // the id of the owner's durable values
	Backup Replica // it has every change that the owner has acknowledged
	Next   Replica // it is being filled, to replace Backup
}

// Transfer is a planned move of a shard. ID is the index of the entry that planned it; other
// shards may have the same, so a transfer is identified by shard and ID. 0: none.
type Transfer struct {
	ID uint64
	To shard.Session
}

// changeOwner gives the shard a new epoch and the session as its owner; 0 is none. What the
// former owner had in memory is lost. A shard with a backup goes there instead.
//
// Why a shard in doubt stays in doubt:
//
//	1 Epoch 5: a writer has its intent noted and stalls in its transaction.
//	2 The owner dies: epoch 6, in doubt. No client fences or begins an intent.
//	3 That owner dies: epoch 7. Epoch 6 noted nothing; if 7 were open, a reader would fill the
//	  old value, and then the writer commits.
//
// The note of bounded intents stays: a change within the closure must close the next owner too,
// and for the whole time, as no node knows how much of it has passed.
func (st *State) changeOwner(id shard.ID, to shard.Session) {
	s := &st.Shards[id]
	if to != s.Session {
		to = st.inherit(s, to)
	}
	s.Session, s.Via, s.Transfer = to, 0, Transfer{}
	if s.Epoch >= shard.MaxEpoch {
		s.Session = 0 // its tokens are used up: no node may serve it
		st.dropValues(s)
		return
	}
	s.Epoch++
	s.Since = s.Epoch
	if s.Noted.Fenced || s.DoubtBelow > 0 {
		s.DoubtBelow = s.Epoch.Base()
	}
	s.Noted.Fenced = false
	s.TagFloor = s.Epoch.Base()
}

// raiseEpoch gives the shard an epoch of at least atLeast. Notes and doubt stay, because
// intents live on.
func (st *State) raiseEpoch(id shard.ID, atLeast shard.Epoch) bool {
	s := &st.Shards[id]
	to := max(s.Epoch+1, atLeast)
	if to > shard.MaxEpoch {
		return false
	}
	s.Epoch, s.Transfer = to, Transfer{}
	return true
}

// Owns reports whether a session has any shard.
func (st *State) Owns(s shard.Session) bool {
	return slices.ContainsFunc(st.Shards, func(x Shard) bool { return x.Session == s })
}

// soleSession returns the newest session of the only member; 0 if there are others, or if it was
// removed.
func (st *State) soleSession() (id shard.Session) {
	for _, m := range st.Members {
		if len(st.Members) == 1 && !m.Removed {
			id = m.Session
		}
	}
	return id
}

// live reports whether a node holds the session.
func (st *State) live(s shard.Session) bool { return st.Sessions[s].Node != "" }

// removeSession deletes a session whose shards have new owners already. It deletes a removed
// member with its last session.
func (st *State) removeSession(id shard.Session) {
	node := st.Sessions[id].Node
	delete(st.Sessions, id)
	m, ok := st.Members[node]
	if !ok {
		return
	}
	if m.Session == id {
		m.Session = 0
		for other, s := range st.Sessions { // the newest of those that are left
			if s.Node == node {
				m.Session = max(m.Session, other)
			}
		}
	}
	if m.Removed && m.Session == 0 {
		delete(st.Members, node)
		return
	}
	st.Members[node] = m
}
