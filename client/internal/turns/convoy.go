package turns

import (
	"container/list"
	"hash/maphash"
)

// convoy has the waiters that found the same several keys busy. Only the oldest one waits in a queue, and the others follow it.
// Otherwise each turn that ends would move the whole crowd:
//
//	1: k gets room, and j has none. 2: all waiters of k move to j. 3: j gets room, and k has none. 4: all move back.
type convoy struct {
	keys      []string
	keysHash  uint64
	followers list.List // of *Turn, the oldest first
}

// follow reports whether a new waiter has joined a convoy. If not, it may have become the leader of a new one.
func (q *Queues) follow(t *Turn) bool {
	var busy []string
	var hash uint64
	for _, key := range t.keys {
		if q.byKey[key] != nil {
			busy = append(busy, key)
			hash += maphash.String(seed, key)
		}
	}
	if len(busy) < 2 {
		return false
	}
	t.convoy = q.convoys[hash]
	if t.convoy != nil {
		t.follows = t.convoy.followers.PushBack(t)
		return true
	}
	if q.convoys == nil {
		q.convoys = make(map[uint64]*convoy)
	}
	t.convoy = &convoy{keys: busy, keysHash: hash}
	q.convoys[hash] = t.convoy
	return false
}

// leaveConvoy lets the next follower take the place of a leader in its queue. line is nil for a follower.
func (q *Queues) leaveConvoy(t *Turn, line *queue) {
	c := t.convoy
	t.convoy = nil
	switch {
	case c == nil:
	case t.follows != nil:
		c.followers.Remove(t.follows)
		t.follows = nil
	case c.followers.Len() == 0:
		delete(q.convoys, c.keysHash)
	default:
		next := c.followers.Remove(c.followers.Front()).(*Turn)
		next.follows = nil
		q.enqueue(next, line)
	}
}
