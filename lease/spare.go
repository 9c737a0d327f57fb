package lease

import "sync/atomic"

// MaxBorrowed limits the intents, and the doubts, of a shard that borrows. A key's intents are scanned under the bucket's lock.
const MaxBorrowed = 1024

// Spare is room for intents and doubts that all shards of a node share, beyond their own Limits. The writers of a hot key need it.
// Shards that borrow at the same moment may each exceed it by one.
type Spare struct {
	Size int
	used atomic.Int64
}

// hasRoom reports whether the shard may add to its intents or doubts, of which it has count, and room of its own for limit.
func (t *Table) hasRoom(count, limit int) bool {
	spare := t.limits.Spare
	return count < limit || spare != nil && count < MaxBorrowed && spare.used.Load() < int64(spare.Size)
}

// IntentRoom returns for how many intents the shard has room of its own, and how many more it shares with the others.
func (t *Table) IntentRoom() (own, shared int) {
	if spare := t.limits.Spare; spare != nil {
		shared = spare.Size
	}
	return t.limits.Intents, shared
}

// countBorrowed updates how much of the node's spare room the table uses. Call it after each change of the numbers of intents and
// doubts.
func (t *Table) countBorrowed() {
	borrowed := max(0, t.intents-t.limits.Intents) + max(0, t.doubts-t.limits.Doubts)
	if borrowed != t.borrowed && t.limits.Spare != nil {
		t.limits.Spare.used.Add(int64(borrowed - t.borrowed))
	}
	t.borrowed = borrowed
}

func (t *Table) countDoubts(n int) {
	t.doubts += n
	t.countBorrowed()
}

// Crowd describes the open intents of a key, without those whose nonce begins with exempt. full means that they are as many as the shard
// has room of its own, and that none has the nonce. slow means that one of them has used up a fifth of its time.
func (t *Table) Crowd(now int64, key, nonce []byte, exempt byte) (full, slow bool) {
	if t.intents < t.limits.Intents {
		return false, false
	}
	e := t.find(key)
	if e == nil {
		return false, false
	}
	count := 0
	for i := range e.intents {
		in := &e.intents[i]
		if in.deadline <= now || in.nonce != "" && in.nonce[0] == exempt {
			continue
		}
		if in.nonce != "" && in.nonce == string(nonce) {
			return false, false
		}
		count++
		slow = slow || in.deadline-now < in.length/5*4
	}
	return count >= t.limits.Intents, slow
}
