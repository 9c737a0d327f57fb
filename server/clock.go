package server

import (
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// clock gives the time to the rules: monotonic nanoseconds, always above zero.
type clock struct {
	origin time.Time
	ahead  atomic.Int64 // how far AdvanceClock has moved it
}

// newClock starts a clock at one second, so that zero is in the past.
func newClock() clock { return clock{origin: time.Now().Add(-time.Second)} }

func (c *clock) now() int64 { return int64(time.Since(c.origin)) + c.ahead.Load() }

func (c *clock) of(t time.Time) int64 { return int64(t.Sub(c.origin)) + c.ahead.Load() }

// timeOf is the reverse of of.
func (c *clock) timeOf(now int64) time.Time { return c.origin.Add(time.Duration(now - c.ahead.Load())) }

// AdvanceClock moves the clock of the keys ahead, never back, for tests of programs that use the cache. When it
// returns, all values, leases, intents and parked reads have expired whose time has come. In a cluster, the
// session of this node may have expired, too.
func (s *Server) AdvanceClock(by time.Duration) {
	s.clock.ahead.Add(int64(max(by, 0)))
	s.owner.Advance()
	s.owner.AwaitNearCopies() // their values may have expired
}

// reading is the time for all commands of a batch.
type reading struct {
	now  int64
	unix int64 // Unix seconds of the wall clock, only for absolute expiry times of clients

	session shard.Session // live at that time; 0 for none, or if clock.read made the reading
}

// read does not check the session; commands use Server.readClock.
func (c *clock) read() reading { return c.reading(time.Now()) }

func (c *clock) reading(t time.Time) reading {
	return reading{now: c.of(t), unix: t.Add(time.Duration(c.ahead.Load())).Unix()}
}

// sinceEpoch returns the difference between Unix nanoseconds and the time of this clock. AdvanceClock moves both.
func (c *clock) sinceEpoch() int64 {
	t := time.Now()
	return t.UnixNano() - int64(t.Sub(c.origin))
}

const (
	second = int64(time.Second)

	// longestRelative is the largest expiry time, in seconds, that memcached treats as
	// relative. Larger ones are Unix times.
	longestRelative = 60 * 60 * 24 * 30

	pastExpiry = int64(1)
)

// fillExpiry returns when a value that ls stores expires, or 0.
func (r reading) fillExpiry(req *protocol.Request) int64 {
	if req.LeaseFor > 0 {
		return r.now + int64(req.LeaseFor)
	}
	return r.expiry(req.TTL)
}

// expiry converts a client's expiry time to this clock: 0 is never, a negative one is now, up
// to 30 days is relative, and more is a Unix time.
func (r reading) expiry(exptime int64) int64 {
	switch {
	case exptime == 0:
		return 0
	case exptime < 0:
		return pastExpiry
	case exptime > longestRelative:
		exptime -= r.unix
		if exptime <= 0 {
			return pastExpiry
		}
	}
	const longest = int64(1) << 33 // 272 years, so that the sum does not overflow
	return r.now + min(exptime, longest)*second
}

// ttl returns the time to live that clients see: seconds, rounded up, and -1 for never.
func (r reading) ttl(expires int64) int64 {
	if expires == 0 {
		return -1
	}
	return (max(0, expires-r.now) + second - 1) / second
}
