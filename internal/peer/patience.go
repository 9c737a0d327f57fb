package peer

import (
	"slices"
	"time"
)

// A caller that has a substitute for the reply, as a read has a miss, should not wait long for a node that hangs. But a short
// deadline would also end the calls to a healthy node that has much to send. So such a call has a Patience: if it waits, and
// the connection shows no life for that long, it fails with ErrDeadline. Further ones then fail at once, until data arrives.

// silence is the state of that watch. The connection's lock guards it.
type silence struct {
	watching bool
	life     uint64 // conn.life at the last look
	looks    int    // in a row that found the same
}

// silentLooks is the number of looks in a Patience. Counting them keeps a pause of this process from looking like one of
// the other node.
const silentLooks = 8

// life grows whenever the other node sends something, or takes much.
func (c *conn) life() uint64 { return c.in.reads.Load() + c.chunks.Load() }

func (c *conn) silentLocked() bool {
	return c.mu.silence.looks >= silentLooks && c.mu.silence.life == c.life()
}

// watchSilenceLocked begins to watch, unless it does already.
func (c *conn) watchSilenceLocked(patience time.Duration) {
	if !c.mu.silence.watching {
		c.mu.silence = silence{watching: true, life: c.life()}
		c.lookAfter(patience / silentLooks)
	}
}

func (c *conn) lookAfter(pause time.Duration) {
	time.AfterFunc(pause, func() {
		c.mu.Lock()
		s := &c.mu.silence
		if s.looks++; s.life != c.life() {
			s.life, s.looks = c.life(), 0
		}
		silent := c.silentLocked()
		s.watching = !silent && slices.ContainsFunc(c.mu.slots.all, func(s slot) bool { return s.impatient })
		if s.watching {
			c.lookAfter(pause)
		}
		c.mu.Unlock()
		if silent {
			c.expire()
		}
	})
}
