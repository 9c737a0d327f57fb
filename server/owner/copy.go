package owner

import (
	"math"
	"slices"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

const (
	// A batch is made, and stored, under a bucket's lock.
	batchBytes   = 64 << 10
	batchRecords = 256

	// maxChangedBytes limits the keys that have changed and are not sent yet. Beyond it the shard moves without
	// values.
	maxChangedBytes = 2 << 20
)

// Copy sends the values of a shard to its next owner, while this node still serves it: those in memory, the hottest first, and
// then those on disk. It may end after any batch. One goroutine at a time may use it.
//
// INVARIANT: after the batches so far, the receiver has of each key the current value or none, unless the key is in changed,
// one of its tags was bumped, or it was flushed. Leave reports these three under the closed gate; see copy_end.go.
type Copy struct {
	w *Owner
	s *localShard

	work               chore
	listed, listedRows bool
	keys               []listedKey // to be sent
	numbers            []uint64    // rows to be sent
	batch              []byte
	backlog            int // changed keys that the last batch had no room for

	// The receiver counts the times of a batch from when it took the batch before; see Receive. So each expiry gets the
	// pause that has certainly passed since then.
	delivered int64 // when this node learned that the receiver was ready for a batch; the end of time until then
	pause     int64

	// Guarded by the bucket's lock.
	floor        lease.Token
	began        lease.Token // the shard's newest then
	sent         []byte      // the keys, each behind its length
	batches      uint64
	broken       bool
	complete     bool // Next has returned all values that the shard had
	undelivered  bool
	changed      map[string]struct{}
	changedBytes int
	rewritten    []uint64       // the new numbers of rows that a compaction has moved
	followsLeft  int            // see followRow
	tagged       []taggedKey    // that were sent
	all          []listedKey    // for purge
	handover     lease.Handover // as Leave made it
	late         int            // plain values that SendChanges has not delivered
}

type taggedKey struct {
	key, tags []byte
	lastBump  uint64
}

// Copy begins to copy a shard, once its receiver is ready. It returns nil unless the shard is open at that epoch, and is not
// being copied.
func (w *Owner) Copy(id shard.ID, at shard.Epoch) *Copy {
	now := w.clock()
	s := &w.shards[id]
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if !s.open || uint32(at) != s.tokens.Epoch() || s.store.copy != nil {
		return nil
	}
	s.store.copy = &Copy{
		w:         w,
		s:         s,
		delivered: now,
		floor:     s.floor(),
		began:     s.table.Last(),
		changed:   make(map[string]struct{}),
	}
	return s.store.copy
}

// Hurry makes the copy list its keys without regard for the latency of commands. Call it before Next.
func (c *Copy) Hurry() { c.work.urgent = true }

// Next returns the next batch for Receive, which may be empty, and whether more follow. It is valid until the next
// call, which must not come before the receiver has taken the batch. Next may wait for the disk.
func (c *Copy) Next() (batch []byte, more bool) {
	if !c.listed {
		c.keys = c.w.list(c.s, &c.work)
	}
	var numbers []uint64
	var rows [][]byte
	if len(c.keys) == 0 && c.w.tier != nil {
		numbers = c.nextRows()
		rows = c.readRows(numbers)
	}
	now := c.w.clock()
	s := c.s
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if s.store.copy != c || !s.open || s.bucket.mu.stopped || c.broken || s.floor() != c.floor {
		return nil, false
	}
	if !c.listed {
		c.listed, c.all = true, c.keys
	}
	c.numbers = append(c.numbers, c.rewritten...)
	c.rewritten = nil
	c.beginBatch(now)
	records := 0
	for key := range c.changed {
		records++
		if records > batchRecords || len(c.batch) > batchBytes/2 || !c.addKey([]byte(key), now, true) {
			break
		}
		delete(c.changed, key)
		c.changedBytes -= len(key)
	}
	for records = 0; len(c.keys) > 0 && records < batchRecords && c.addKey(c.keys[0].key, now, false); records++ {
		c.keys = c.keys[1:]
	}
	for i := 0; i < len(rows) && c.addRow(numbers[i], rows[i], now); i++ {
		c.numbers = c.numbers[1:]
	}
	if len(c.batch) > 0 {
		c.batches++
		c.endBatch()
	}
	// The closed shard has time for few changes, so the copy goes on while it gains on them.
	gains := len(c.changed) > 0 && (!c.complete || len(c.changed) < c.backlog)
	c.backlog = len(c.changed)
	c.complete = len(c.keys) == 0 && len(c.numbers) == 0 && (c.listedRows || s.store.rows.Len() == 0)
	return c.batch, !c.complete || gains
}

// Delivered says that the receiver has taken the last batch.
func (c *Copy) Delivered() { c.delivered = c.w.clock() }

// beginBatch empties the batch, whose times count from now.
func (c *Copy) beginBatch(now int64) {
	c.batch = c.batch[:0]
	c.pause = max(now-c.delivered, 0)
}

// endBatch counts a batch that is not empty as sent, and marks it as not delivered yet.
func (c *Copy) endBatch() {
	c.delivered = math.MaxInt64
	c.w.counts.sentBytes.Add(uint64(len(c.batch)))
}

// Undelivered says that the receiver may lack the last batch. It adopts no values then.
func (c *Copy) Undelivered() {
	c.s.bucket.mu.Lock()
	defer c.s.bucket.mu.Unlock()
	c.undelivered = true
}

// addKey and add return false if the batch has no room.

func (c *Copy) addKey(key []byte, now int64, changed bool) bool {
	if it, ok := c.s.store.part.Peek(shard.Hash(key), key, now); ok {
		if r, ok := c.w.export(c.s, key, &it); ok {
			return c.add(&r, now)
		}
	}
	if number, ok := c.s.store.onDisk(shard.Hash(key), key); ok && c.listedRows {
		c.numbers = append(c.numbers, number)
	}
	return !changed || c.add(&record{key: key, deleted: true}, now)
}

func (c *Copy) add(r *record, now int64) bool {
	// Frames between nodes have room for the largest value and batchBytes. So a large value may follow some changes, which
	// would otherwise hold it up for ever.
	if len(c.batch) > batchBytes*3/4 && len(c.batch)+len(r.Value) > batchBytes {
		return false
	}
	r.postpone(c.pause)
	c.batch = r.append(c.batch, now)
	if len(r.Tags) > 0 {
		both := slices.Concat(r.key, r.Tags)
		c.tagged = append(c.tagged, taggedKey{both[:len(r.key)], both[len(r.key):], r.LastBump})
	}
	if !r.deleted {
		c.sent = append(append(c.sent, byte(len(r.key))), r.key...)
		c.w.counts.sent.Add(1)
	}
	return true
}

// change records that the receiver's value of a key may be outdated. The bucket is locked.
func (c *Copy) change(key []byte) {
	if _, known := c.changed[string(key)]; known || c.broken {
		return
	}
	c.changed[string(key)] = struct{}{}
	c.changedBytes += len(key)
	c.broken = c.changedBytes > maxChangedBytes
}

// purge frees the memory of a shard that has left. It knows the keys, which spares the walk of sweepFlushed.
func (c *Copy) purge() {
	s, now := c.s, c.w.clock()
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	var work chore
	for i := 0; i < len(c.all) && !s.bucket.mu.stopped; i++ {
		key := c.all[i].key
		hash := shard.Hash(key)
		if it, ok, _ := s.store.part.Look(hash, key, now); ok && lease.Token(it.Version) < s.floor() {
			s.store.part.Delete(hash, key)
		}
		if (i+1)%128 == 0 {
			work.pause(s.bucket)
		}
	}
	c.w.balanceSoon()
}
