package control

import (
	"time"

	"github.com/leasecache/leasecache/shard"
)

// Entry is a log entry. Apply defines what each kind does and when it has no effect.
type Entry interface {
	encode(*encoder)
}

// Init creates the cluster. It is the first entry of a log and has no effect later.
type Init struct {
	Cluster     string
	Incarnation uint64
	Settings    Settings
	Shards      []InitialShard // with the highest epochs that were used before
	Version     uint64         // of the newest map that clients got before; 0: none
}

// InitialShard is the first state of a shard, with what is left of a former cluster.
type InitialShard struct {
	Epoch      shard.Epoch
	DoubtBelow uint64
	Noted      shard.Note
}

// Term announces the leader of a term. It is the first entry of the term.
type Term struct {
	Term uint64
	Node string
}

// PutMember adds a node, or changes its addresses and weight.
type PutMember struct {
	Node, Birth         string
	Peer, Client, Admin string
	Weight              uint64
}

// Drain makes a node own nothing, or ends that.
type Drain struct {
	Node string
	On   bool
}

// RemoveMember removes a member. It gets no more renewals, and is deleted when its last session
// has expired.
type RemoveMember struct{ Node string }

// Register requests a session. Each copy that is sent has its own Count, so that the holder
// knows which one was granted and when it was sent.
type Register struct {
	Node, Birth string
	Life        uint64 // random number of the process
	Count       uint64 // of the process's registrations, from 1; see JournalID
}

// Renew extends the sessions whose renewals the leader has collected.
type Renew struct{ Renewals []Renewal }

// Renewal renews one session. Each one that is sent has its own Seq.
type Renewal struct {
	Session shard.Session
	Seq     uint64
}

// Expire ends a session after the leader's wait, if its newest renewal is still the one that
// the leader waited for. Owners get its shards.
type Expire struct {
	Session shard.Session
	Seq     uint64
	Owners  []Assignment
}

// Assignment gives a shard at an epoch to a session.
type Assignment struct {
	Shard shard.ID
	Epoch shard.Epoch
	To    shard.Session
}

// Assign assigns shards without an owner.
type Assign struct{ Owners []Assignment }

// Release ends a session at once: its holder has closed the gates, dropped everything and will
// not serve under it again. With ByLock another process of the node has the lock of the data
// directory, so the holder has ended. That counts only in a cluster of one node.
type Release struct {
	Node    string
	Session shard.Session
	ByLock  bool
	Near    time.Duration // how long near sessions without an acknowledgement may last
}

// DrainSession makes a session own nothing, because its holder is about to stop. The mark ends
// with the session, so the node's next process gets shards again; Drain is for an operator, and
// stays.
type DrainSession struct{ Session shard.Session }

// Note records that intents of some kinds may be outstanding in shards of the session.
type Note struct {
	Session shard.Session
	Items   []NotedShard
}

// NotedShard is one shard of a Note.
type NotedShard struct {
	Shard shard.ID
	Epoch shard.Epoch
	Note  shard.Note
}

// Fenced reports that the source is fenced at the tokens.
type Fenced struct{ Items []FencedShard }

// FencedShard is one shard of a Fenced.
type FencedShard struct {
	Shard shard.ID
	Token uint64
}

// Quiet reports that nothing is outstanding in shards of the session. It is sent while their
// gates are closed, without intents, doubts or a remaining closure. From then on the owner
// relies on no earlier note, even if it opens the gate again: the next intent waits for a new
// Note, which increases Notes.
//
//	1 The owner sends Quiet, which is delayed. 2 It opens the gate and begins an intent under
//	  the old note. 3 Quiet is applied. 4 The owner dies: the next one has no doubt.
type Quiet struct {
	Session shard.Session
	Items   []QuietShard
}

// QuietShard is one shard of a Quiet.
type QuietShard struct {
	Shard shard.ID
	Epoch shard.Epoch
	Notes uint64 // of the shard when the gate was closed
}

// ShardEpoch is a shard at an epoch.
type ShardEpoch struct {
	Shard shard.ID
	Epoch shard.Epoch
}

// Plan begins planned moves of different shards of From. The index of the entry is the transfer
// id of each.
type Plan struct {
	From  shard.Session
	Moves []Assignment
}

// Moved completes a planned move: the receiver has the complete handover.
type Moved struct {
	Shard    shard.ID
	Transfer uint64
	Epoch    shard.Epoch
	From, To shard.Session
	TagFloor uint64
	Near     time.Duration // as in Release
}

// Cancel ends a planned move; the shard stays with its owner.
type Cancel struct {
	Shard    shard.ID
	Transfer uint64
	Epoch    shard.Epoch
	From     shard.Session
}

// Raise gives a shard of the session an epoch of at least AtLeast.
type Raise struct {
	Session shard.Session
	Shard   shard.ID
	From    shard.Epoch
	AtLeast shard.Epoch
}

// Reset gives shards a new epoch under the same owner, which has lost what it should have in
// memory. With Doubt they are in doubt even if nothing was noted, as after a source that lost
// acknowledged commits.
type Reset struct {
	Session shard.Session
	Items   []ShardEpoch
	Doubt   bool
}

// Set changes the settings if their Changes is one less than the new one.
type Set struct{ Settings Settings }
