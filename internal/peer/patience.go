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
	life     uint64 // conn.life at the last probe
	probes   int    // in a row that found the same
}

// silentProbes is the number of probes in a Patience. Counting them keeps a pause of this process from looking like one of
// the other node.
const silentProbes = 8

// life grows whenever the other node sends something, or takes much.
func (c *conn) life() uint64 { return c.in.reads.Load() + c.chunks.Load() }

func (c *conn) silentLocked() bool {
	return c.mu.silence.probes >= silentProbes && c.mu.silence.life == c.life()
}

// watchSilenceLocked begins to watch, unless it does already.
func (c *conn) watchSilenceLocked(patience time.Duration) {
	if !c.mu.silence.watching {
		c.mu.silence = silence{watching: true, life: c.life()}
		c.probeAfter(patience / silentProbes)
	}
}

func (c *conn) probeAfter(pause time.Duration) {
	time.AfterFunc(pause, func() {
		c.mu.Lock()
		s := &c.mu.silence
		s.probes++
		if s.life != c.life() {
			s.life, s.probes = c.life(), 0
		}
		silent := c.silentLocked()
		s.watching = !silent && slices.ContainsFunc(c.mu.slots.all, func(s slot) bool { return s.impatient })
		if s.watching {
			c.probeAfter(pause)
		}
		c.mu.Unlock()
		if silent {
			c.expire()
		}
	})
}
