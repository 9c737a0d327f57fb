package owner

import (
	"runtime"
	"slices"
	"time"
)

// chore is a long task that must not delay commands, such as listing the keys of a shard that moves.
//
// To unlock and lock again is not enough for that: the chore has the lock back before a waiting thread runs. And an event loop
// that wakes on the chore's core waits for the end of the kernel's time slice, a millisecond or more. So a chore sleeps.
type chore struct {
	urgent bool // it does not sleep
	woke   time.Time
}

// choreTurn is how long a chore works between two sleeps, and so about how long it may delay a command.
const choreTurn = 130 * time.Microsecond

// yield lets other goroutines run, and sleeps if the turn is over. Call it often, without a bucket's lock.
func (c *chore) yield() {
	if !c.urgent && time.Since(c.woke) >= choreTurn {
		sleepBriefly()
		c.woke = time.Now()
	}
	runtime.Gosched()
}

// pause is yield for a chore that has the lock of a bucket.
func (c *chore) pause(b *bucket) {
	b.mu.Unlock()
	c.yield()
	b.mu.Lock()
}

// sortAsChore is slices.SortFunc that yields.
func sortAsChore[T any](c *chore, list []T, compare func(x, y T) int) {
	compared := 0
	slices.SortFunc(list, func(x, y T) int {
		compared++
		if compared%2048 == 0 {
			c.yield()
		}
		return compare(x, y)
	})
}
