package owner

import (
	"maps"
	"slices"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// The end of a Copy, when the shard's gate has closed. The handover names the keys that have changed since they were sent,
// and the receiver drops their values. For a copy of a row that costs a miss, but a busy counter would seldom survive a
// move. So the plain values among them go in further batches, and the handover names only the rest.

// maxLastBytes limits those batches, because requests for the shard wait meanwhile.
const maxLastBytes = 8 << 20

// finish finds the keys that have become void, and completes the handover. The gate is closed. Without the look at
// the tags:
//
//	1 A copies an item with the tag x to B. 2 A acknowledges `lt x`. 3 B serves the item.
func (c *Copy) finish(h *lease.Handover) {
	for i := range h.Writers {
		c.change(h.Writers[i].Key) // an intent hides the value without a change of the store
	}
	for _, t := range c.tagged {
		if c.w.tags.VoidOutside(&lease.Item{LastBump: t.lastBump, Tags: t.tags}) || h.Writes(t.tags) {
			c.change(t.key)
		}
	}
	if flushes := c.s.table.PrefixFloors(); flushes.Highest() > c.began {
		for rest := c.sent; len(rest) > 0; rest = rest[1+int(rest[0]):] {
			if key := rest[1:][:rest[0]]; flushes.Of(key) > c.began {
				c.change(key)
			}
		}
	}
	c.handover = *h
	c.describe(h)
}

// describe adds to a handover what the receiver needs to adopt the values. The bucket is locked.
func (c *Copy) describe(h *lease.Handover) {
	if c.broken || c.batches == 0 || c.flushed() {
		return
	}
	h.Batches = c.batches
	for key := range c.changed {
		h.Changed = append(h.Changed, []byte(key))
	}
}

// flushed reports whether a flush forbids the use of the copied values. A delayed flush does, because it comes later at the
// next owner, by the time that the handover takes. The bucket is locked.
func (c *Copy) flushed() bool { return c.s.floor() != c.floor || c.handover.FlushIn != 0 }

// SendChanges passes batches with the changed plain values to send, until send fails. Call it after Leave. It returns the encoded
// handover that replaces Leave's.
//
// The keys of a failed batch stay in the handover. So it does not matter whether the receiver has taken that batch.
func (c *Copy) SendChanges(send func(batch []byte) error) (handover []byte) {
	b := c.s.bucket
	b.mu.Lock()
	defer b.mu.Unlock()
	keys := c.changedPlainKeys()
	for bytes := 0; len(keys) > 0 && bytes < maxLastBytes && c.canSendChanges(); bytes += len(c.batch) {
		inBatch := c.makeLastBatch(keys)
		b.mu.Unlock()
		err := send(c.batch)
		b.mu.Lock()
		if err != nil {
			break
		}
		c.Delivered()
		c.batches++
		for _, key := range inBatch {
			delete(c.changed, key)
		}
		keys = keys[len(inBatch):]
	}
	c.late += len(keys)
	h := c.handover
	c.describe(&h)
	return h.Append(nil)
}

// canSendChanges reports whether the move goes on, and the receiver can use its values. The bucket is locked.
func (c *Copy) canSendChanges() bool {
	moving := c.s.store.copy == c && c.s.moving && !c.s.bucket.mu.stopped
	return moving && !c.broken && !c.undelivered && !c.flushed()
}

// changedPlainKeys returns the changed keys that have a plain value and no intent. Small values come first, so that few
// are lost if the time runs out. The bucket is locked.
func (c *Copy) changedPlainKeys() []string {
	if !c.canSendChanges() {
		return nil
	}
	now := c.w.clock()
	sizes := make(map[string]int)
	for name := range c.changed {
		key := []byte(name)
		hash := shard.Hash(key)
		stored, found := c.s.store.part.Peek(hash, key, now)
		it := fromMemory(&stored)
		if found && it.Plain() && it.Version >= c.s.floorOf(key) {
			sizes[name] = len(it.Value)
		}
		if _, onDisk := c.s.store.onDisk(hash, key); onDisk { // there is no time to read it
			c.late++
		}
	}
	for _, writer := range c.handover.Writers {
		delete(sizes, string(writer.Key))
	}
	return slices.SortedFunc(maps.Keys(sizes), func(x, y string) int { return sizes[x] - sizes[y] })
}

// makeLastBatch fills c.batch, and returns the keys for which it had room. The bucket is locked.
func (c *Copy) makeLastBatch(keys []string) []string {
	now := c.w.clock()
	c.beginBatch(now)
	n := 0
	for n < len(keys) && c.addKey([]byte(keys[n]), now, true) {
		n++
	}
	c.endBatch()
	return keys[:n]
}

// reportLeftBehind counts what a shard has lost in a move. It waits for the result of the move, because a cancelled move
// loses nothing. The bucket is locked.
func (w *Owner) reportLeftBehind(s *localShard) {
	c := s.store.copy
	switch {
	case !s.store.used:
	case c != nil && c.flushed():
		w.lose(ByFlush, 1)
	case c == nil: // one of the nodes moves no values
	case c.broken || c.undelivered || !c.complete || c.lostRows():
		w.lose(CutShort, 1)
	default:
		w.lose(Late, c.late)
	}
}
