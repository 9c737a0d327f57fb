package owner

import (
	"cmp"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// The part of a Copy that sends the rows of the disk tier.

const copyReadLimit = time.Second

// nextRows returns the rows for one batch, the newest first.
func (c *Copy) nextRows() []uint64 {
	if b := c.s.bucket; !c.listedRows {
		b.mu.Lock()
		c.listedRows = true
		c.followsLeft = 2*c.s.store.rows.Len() + batchRecords
		c.numbers = c.s.store.rows.Numbers(func() { c.work.pause(b) })
		b.mu.Unlock()
		sortAsChore(&c.work, c.numbers, func(x, y uint64) int { return cmp.Compare(y, x) })
	}
	return c.numbers[:min(len(c.numbers), c.w.tier.RowsIn(batchBytes*3/4), batchRecords)]
}

// readRows tries twice, because a pause of the process or of the disk makes a read late.
func (c *Copy) readRows(numbers []uint64) [][]byte {
	rows := c.w.tier.Read(numbers, copyReadLimit)
	if slices.ContainsFunc(rows, func(row []byte) bool { return row == nil }) {
		return c.w.tier.Read(numbers, copyReadLimit)
	}
	return rows
}

// addRow adds a row of the disk tier to the batch, if it is still current. It returns false if the batch has no room.
func (c *Copy) addRow(number uint64, row []byte, now int64) bool {
	var r record
	if _, ok := r.read(row, c.w.origin); !ok || !c.w.valid(c.s, &r, now) {
		return true
	}
	if current, ok := c.s.store.onDisk(shard.Hash(r.key), r.key); !ok || current != number {
		return true
	}
	r.Fetched = false // it must not displace the values that came from memory
	return c.add(&r, now)
}

// followRow lists a row again to which a compaction has given a new number. It gives up at some point, because a move that is slower
// than the compactions would never end. The bucket is locked.
func (c *Copy) followRow(number uint64) {
	if !c.listedRows {
		return
	}
	c.followsLeft--
	if !c.lostRows() {
		c.rewritten = append(c.rewritten, number)
	}
}

func (c *Copy) lostRows() bool { return c.followsLeft < 0 }
