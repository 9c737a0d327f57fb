package owner

import "time"

// chore is a long task that must not delay commands, such as listing the keys of a shard that moves.
//
// To unlock and lock again is not enough for that: the chore has the lock back before a waiting thread runs. And an event loop
// that wakes on the chore's core waits for the end of the kernel's time slice, a millisecond or more. So a chore sleeps.
type chore struct{ woke time.Time }

// choreTurn is how long a chore works between two sleeps, and so how long it may delay a command.
const choreTurn = 80 * time.Microsecond

// yield sleeps if the turn is over. Call it often, without a bucket's lock.
func (c *chore) yield() {
	if time.Since(c.woke) >= choreTurn {
		sleepBriefly()
		c.woke = time.Now()
	}
}

// pause is yield for a chore that has the lock of a bucket.
func (c *chore) pause(b *bucket) {
	b.mu.Unlock()
	c.yield()
	b.mu.Lock()
}
