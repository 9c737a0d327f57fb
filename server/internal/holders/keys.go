package holders

import (
	"slices"
	"time"
)

// Keys has the holders of each copied key of a shard, by the key's hash. The lock of the shard's bucket guards it.
//
// An entry outlives the eviction of its value, because the copies do.
type Keys struct {
	entries  entries
	recalled map[uint64]*Recall
	order    []recalledKey

	firstEnd second // no entry ends before it
	departed uint64 // Table.departed at the last sweep
}

type recalledKey struct {
	hash   uint64
	recall *Recall
}

// Recalling reports whether a recall is under way. It forgets those that are over.
func (k *Keys) Recalling() bool {
	for len(k.order) > 0 && k.order[0].recall.over() {
		first := k.order[0]
		k.order = k.order[1:]
		if k.recalled[first.hash] == first.recall {
			delete(k.recalled, first.hash)
		}
		if len(k.order) == 0 {
			k.order = nil
			k.recalled = nil
		}
	}
	return len(k.order) > 0
}

// Empty reports whether no change of the shard concerns a holder.
func (k *Keys) Empty() bool { return k.entries.len() == 0 && len(k.order) == 0 }

func (k *Keys) lastRecall(hash uint64) *Recall {
	if !k.Recalling() {
		return nil
	}
	return k.recalled[hash]
}

// Keep notes a copy that lasts for life at most, under the lock of its hit, and reports whether the holder may keep it. The key has none of the
// prefixes in unproven. During its recall a key gets no copy, so that a further writer has only that recall to wait for.
func (t *Table) Keep(k *Keys, id Identity, hash uint64, key []byte, life time.Duration, unproven []string) bool {
	if !k.lastRecall(hash).over() {
		return false
	}
	// The map of a shard is rarely in the processor's cache, so it is read and written without the lock of the whole node. No writer
	// can come between, because Recall needs the bucket's lock (K24).
	after, ok := t.addHolder(k, k.entries.get(hash), id, hash, key, unproven)
	if !ok {
		return false
	}
	after.end = max(after.end, secondOf(t.config.Clock()+life)+1)
	k.firstEnd = min(k.firstEnd, after.end)
	k.entries.put(hash, after)
	return true
}

// addHolder is the part of Keep that concerns the whole node. It returns the key's entry with the holder, for the caller to store.
func (t *Table) addHolder(k *Keys, before entry, id Identity, hash uint64, key []byte, unproven []string) (after entry, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.find(id)
	if h == nil {
		t.counts.Strangers++
		return entry{}, false
	}
	if t.full() {
		t.makeRoom(k, hash)
		before = k.entries.get(hash) // the sweep may have taken it
	}
	after = t.withHolder(before, h)
	t.sweepSoon()
	t.addBytes(after.bytes() - before.bytes())
	h.scope.add(key, unproven)
	return after, true
}

// Recall tells the holders of a key to drop their copies. Call it under the lock under which the key changes. A second writer gets the
// recall of the first one.
func (t *Table) Recall(k *Keys, hash uint64) *Recall {
	last := k.lastRecall(hash)
	if k.entries.get(hash) == (entry{}) {
		return last
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recall(k, hash)
}

// RecallAll recalls all copies of a shard that this node no longer vouches for.
func (t *Table) RecallAll(k *Keys) {
	if k.entries.len() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recall(k, slices.Collect(k.entries.hashes())...)
}

// recall notifies the holders of some keys, which must have entries. It returns nil if no holder has to be awaited.
func (t *Table) recall(k *Keys, hashes ...uint64) *Recall {
	now := t.config.Clock()
	r := new(Recall)
	maxNotices := t.maxNotices()
	for _, hash := range hashes {
		e := k.entries.take(hash)
		t.addBytes(-e.bytes())
		for h := range t.holdersOf(e) {
			t.counts.Recalls++
			h.notify(hash, maxNotices)
			t.await(r, h, now)
		}
	}
	k.entries.shrink()
	if r.over() {
		return nil
	}
	if k.recalled == nil {
		k.recalled = make(map[uint64]*Recall)
	}
	for _, hash := range hashes {
		k.recalled[hash] = r
		k.order = append(k.order, recalledKey{hash, r})
	}
	return r
}
