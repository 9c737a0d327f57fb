package peer

import (
	"encoding/binary"
	"time"
)

// A request is served by its deadline or not at all. The client was told by then that it
// failed. If a store took effect much later, it would undo newer stores over other connections.
// The buffers of an owner that was paused for a while are full of such requests.
//
// So a request carries its deadline in the server's time: nanoseconds since its Listener was
// created. The dialer converts it with a clockSample, a moment of both clocks:
//
//	1 The listener reads its clock: theirs.
//	2 It sends the reading in a hello or in the reply to a ping.
//	3 The dialer receives it and reads its own clock: ours.
//
// As 3 is after 1, the deadline is early by the time between them. It is late only by the drift
// of the clocks since the sample, which is seconds old on a connection in use, and a minute at
// most. The deadline is checked against one reading of the clock for all requests that arrived
// together. A node that is paused after this check is late by the length of the pause, but no
// later than the end of its session (server/owner/gate.go).
type clockSample struct {
	theirs int64 // 0: no sample
	ours   time.Time
}

// deadline converts a deadline to the server's time; 0 is none.
func (s clockSample) deadline(deadline time.Time) int64 {
	if s.theirs == 0 || deadline.IsZero() {
		return 0
	}
	return max(1, s.theirs+int64(deadline.Sub(s.ours)))
}

// maxSampleAge is how old a sample may be that is better than a newer one.
const maxSampleAge = 5 * time.Second

const clockLen = 8 // of the reply to a ping

// addClockSample updates the estimate of the other node's clock. The sample with the shorter round trip is better, as long as drift
// does not matter.
func (c *conn) addClockSample(said []byte) {
	if len(said) != clockLen {
		return
	}
	next := clockSample{theirs: int64(binary.BigEndian.Uint64(said)), ours: time.Now()}
	c.mu.Lock()
	defer c.mu.Unlock()
	age := next.ours.Sub(c.mu.clock.ours)
	if next.theirs-c.mu.clock.theirs >= int64(age) || age >= maxSampleAge {
		c.mu.clock = next
	}
}

// setDeadlinesLocked sets the deadlines of requests that were added before the first sample.
func (c *conn) setDeadlinesLocked(theirs int64) {
	c.mu.clock = clockSample{theirs: theirs, ours: time.Now()}
	for i := range c.mu.slots.all {
		if s := &c.mu.slots.all[i]; s.id != 0 {
			c.mu.out.setDeadline(s.at, c.mu.clock.deadline(s.deadline))
		}
	}
}
