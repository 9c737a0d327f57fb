package lease

import (
	"slices"
)

// inDoubt reports whether a writer of the key may still commit outside its intent.
//
// The doubt of a whole shard stops only leases and fills. It lasts until somebody fences the source, which plain clients cannot do,
// and most of their keys, such as sessions, have no writer with intents at all. So plain commands go on, and the fence keeps their
// values. They see no old fill either, because a key has lost its value before its writer's doubt becomes that of the shard.
func (t *Table) inDoubt(e *entry) bool {
	return t.doubtBelow != 0 || (e != nil && len(e.doubts) > 0)
}

// Fence records that the source is fenced at token for this shard: no writer with a
// smaller token can commit any more. It ends exactly the doubts below token, and
// reports whether the shard's own doubt was among them.
//
// The comparison is the rule. Without it:
//
//	1 W1's intent T1 expires: doubt. 2 R gets T2, fences at T2 and pauses.
//	3 W2's intent T3, allowed in doubt, expires too. 4 R's report arrives and clears the key.
//	5 R2 gets T4, reads the old row and fills. 6 W2 passes the fence (T2 < T3) and commits.
//
// Fence expires what is due first. An intent is in doubt from its deadline on, even if
// no call has touched its key since, and this fence may end that doubt.
func (t *Table) Fence(now int64, token Token) (shardCleared bool) {
	t.Advance(now)
	t.noteFence(token)
	for i := len(t.doubted) - 1; i >= 0; i-- {
		e := t.doubted[i]
		left := e.doubts[:0]
		for _, d := range e.doubts {
			if d.token >= token {
				left = append(left, d)
			}
		}
		t.countDoubts(len(left) - len(e.doubts))
		t.stats.DoubtsCleared += uint64(len(e.doubts) - len(left))
		clear(e.doubts[len(left):])
		e.doubts = left
		if len(left) == 0 {
			t.observer.Happened(now, e.key, EventFenced, token)
			t.removeDoubted(i)
			t.tidy(now, e)
		}
	}
	t.fenceTags(now, token)
	if t.doubtBelow != 0 && token >= t.doubtBelow {
		t.doubtBelow = 0
		return true
	}
	return false
}

// addDoubt remembers that the writer of an intent may still commit. Beyond the limit
// the doubts of all keys fold into one of the shard.
func (t *Table) addDoubt(now int64, e *entry, in intent) {
	if in.ofTag && t.doubts >= t.limits.Doubts/2 {
		return // the tag stays in doubt
	}
	if !t.hasRoom(t.doubts, t.limits.Doubts) {
		if !t.inDoubt(nil) {
			t.foldedDoubt, _ = t.DoubtSince(now, now)
		}
		t.fold(now, e)
		t.doubtBelow = max(t.doubtBelow, in.token+1)
		return
	}
	if len(e.doubts) == 0 {
		t.doubted = append(t.doubted, e)
		e.costsUntil = 0
	}
	e.doubts = append(e.doubts, in)
	t.countDoubts(1)
}

// fold replaces the doubts of all keys by one of the shard. The caller still uses busy,
// so fold does not tidy it.
//
// A plain lease of another key stays: no writer of that key is in doubt. Its fill is
// rejected until the shard is fenced, and valid afterwards.
func (t *Table) fold(now int64, busy *entry) {
	for i := len(t.doubted) - 1; i >= 0; i-- {
		e := t.doubted[i]
		t.doubtBelow = max(t.doubtBelow, e.newestDoubt()+1)
		t.countDoubts(-len(e.doubts))
		clear(e.doubts)
		e.doubts = e.doubts[:0]
		t.removeDoubted(i)
		if e != busy {
			t.tidy(now, e)
		}
	}
	t.stats.Folds++
}

// dropDoubt removes one doubt of a key, because its own writer has ended the intent.
func (t *Table) dropDoubt(e *entry, same func(*intent) bool) bool {
	for i := range e.doubts {
		if !same(&e.doubts[i]) {
			continue
		}
		e.doubts = append(e.doubts[:i], e.doubts[i+1:]...)
		t.countDoubts(-1)
		t.stats.DoubtsCleared++
		if len(e.doubts) == 0 {
			t.removeDoubted(slices.Index(t.doubted, e))
		}
		return true
	}
	return false
}

func (t *Table) removeDoubted(i int) {
	last := len(t.doubted) - 1
	t.doubted[i] = t.doubted[last]
	t.doubted[last] = nil
	t.doubted = t.doubted[:last]
}
