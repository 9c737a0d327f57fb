package shard

import "time"

// Prefixes are those of the durable keys. They are sorted, and none begins with another.
type Prefixes []string

// Of returns the index of the prefix with which a key begins, or -1.
func (p Prefixes) Of(key []byte) int {
	for low, high := 0, len(p); low < high; {
		middle := (low + high) / 2
		switch head := key[:min(len(key), len(p[middle]))]; {
		case string(head) == p[middle]:
			return middle
		case string(head) < p[middle]:
			high = middle
		default:
			low = middle + 1
		}
	}
	return -1
}

// Cover reports whether a key is durable.
func (p Prefixes) Cover(key []byte) bool { return len(p) > 0 && p.Of(key) >= 0 }

// Declaration says which keys are durable. Its slices are never changed.
type Declaration struct {
	Changes  uint64 // counts the declarations of the cluster
	Prefixes Prefixes
	// Since has, for each prefix, the Changes at which it was added. So a node that skips a removal and a new
	// declaration of the same prefix still drops the values.
	Since []uint64
}

// Receiver is a session that gets the durable values of a shard, and keeps them under an id. The zero Receiver is none.
type Receiver struct {
	ID      uint64
	Session Session
	Node    string
}

// Role is what the agreed state asks of one node for the durable values of a shard.
type Role struct {
	Shard   ID
	Index   uint64 // of the state
	Values  uint64 // their id on this node; 0 if it needs none
	Offline bool   // no node serves them, because they are on nodes that are down

	Owns         bool // only an owner has the following fields
	Epoch        Epoch
	Backup, Next Receiver
}

// Health is what an owner has seen of a receiver.
type Health struct {
	Silent  bool // it confirms nothing at present
	Shaky   bool // it was silent in the last few seconds
	Crowded bool // it has no room for more values
}

// TakeoverWait is how long a request for a durable key may wait, with sessions of this length.
func TakeoverWait(sessionTTL time.Duration) time.Duration { return 2*sessionTTL + time.Second }
