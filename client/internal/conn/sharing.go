package conn

import (
	"sync/atomic"
	"time"
)

// A packet costs both sides more than a small request does, so requests share one connection of a pool where they can. But a server
// replies in order. They therefore spread over the pool while it carries large values, or while a reply is slow.

const (
	crowd        = 4            // callers whose replies arrive together
	maxCrowd     = 512          // unfinished requests
	maxListCrowd = 4 * maxCrowd // the same if the callers send lists, whose keys cost a fraction of a request
)

const (
	// A request or a value above bulkyBytes makes requests spread for bulkyFor.
	bulkyBytes = 16 << 10
	bulkyFor   = 100 * time.Millisecond
	// slowReply is how much longer than two round trips a reply may take before requests avoid its connection.
	slowReply = 2 * time.Millisecond
)

// Shared returns the connection that requests should share, or nil.
func (p *Pool) Shared() *Conn {
	if p.spread {
		return nil
	}
	var first *Conn
	bulky := false
	for i := range p.places {
		c := p.places[i].live()
		if c == nil {
			continue
		}
		if c.Load() < int(c.crowdLimit.Load()) { // it serves many callers at a time
			return c
		}
		bulky = bulky || isAhead(&c.bulkyUntil)
		if first == nil && c.flows() {
			first = c
		}
	}
	if bulky {
		return nil
	}
	return first
}

// flows reports whether a further request would probably not wait for the earlier ones.
func (c *Conn) flows() bool {
	load := c.Load()
	if load == 0 {
		return true
	}
	return load < maxCrowd && c.silentFor() < 2*time.Duration(c.leastTrip.Load())+slowReply
}

var origin = time.Now()

func (c *Conn) noteBytes(n int) {
	if n > bulkyBytes {
		c.bulkyUntil.Store(int64(time.Since(origin) + bulkyFor))
	}
}

// isAhead reports whether a time since origin is set, and still to come.
func isAhead(end *atomic.Int64) bool {
	until := end.Load()
	return until != 0 && int64(time.Since(origin)) < until
}

// noteTripLocked measures the round trip of a call that has its replies, to find the shortest one. The first few are enough.
func (c *Conn) noteTripLocked(k *Call) {
	const samples = 16
	if c.mu.trips == samples {
		return
	}
	c.mu.trips++
	took := int64(time.Since(k.Began))
	if c.mu.trips == 1 || took < c.leastTrip.Load() {
		c.leastTrip.Store(took)
	}
}

// noteCrowd records whether the replies of one read from the socket were for many callers. One call of match cannot tell, because
// receiveHits interrupts it in each list.
func (c *Conn) noteCrowd() {
	r := &c.receiver
	switch {
	case r.ended == 0:
	case r.ended < crowd:
		c.crowdLimit.Store(0)
	case 2*r.lists > r.ended:
		c.crowdLimit.Store(maxListCrowd)
	default:
		c.crowdLimit.Store(maxCrowd)
	}
	r.ended, r.lists = 0, 0
}
