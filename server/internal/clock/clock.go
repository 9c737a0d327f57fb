package clock

import (
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// Clock gives the time to the rules: monotonic nanoseconds, always above zero.
type Clock struct {
	origin time.Time
	ahead  atomic.Int64 // how far Advance has moved it
}

// New starts a clock at one second, so that zero is in the past.
func New() *Clock { return &Clock{origin: time.Now().Add(-time.Second)} }

// Now returns the time.
func (c *Clock) Now() int64 { return int64(time.Since(c.origin)) + c.ahead.Load() }

// Of converts a time of the system to this clock.
func (c *Clock) Of(t time.Time) int64 { return int64(t.Sub(c.origin)) + c.ahead.Load() }

// TimeOf is the reverse of Of.
func (c *Clock) TimeOf(now int64) time.Time { return c.origin.Add(time.Duration(now - c.ahead.Load())) }

// Advance moves the clock ahead, never back.
func (c *Clock) Advance(by time.Duration) { c.ahead.Add(int64(max(by, 0))) }

// Reading is the time for all commands of a batch.
type Reading struct {
	Now  int64
	Unix int64 // Unix seconds of the wall clock, only for absolute expiry times of clients

	Session shard.Session // live at that time; 0 for none, or if Clock.Read made the reading
}

// Read reads the clock. It does not check the session; commands use Session.Read.
func (c *Clock) Read() Reading { return c.reading(time.Now()) }

func (c *Clock) reading(t time.Time) Reading {
	return Reading{Now: c.Of(t), Unix: t.Add(time.Duration(c.ahead.Load())).Unix()}
}

// SinceEpoch returns the difference between Unix nanoseconds and the time of this clock. Advance moves both.
func (c *Clock) SinceEpoch() int64 {
	t := time.Now()
	return t.UnixNano() - int64(t.Sub(c.origin))
}

const (
	// Second is a second of this clock.
	Second = int64(time.Second)

	// longestRelative is the largest expiry time, in seconds, that memcached treats as
	// relative. Larger ones are Unix times.
	longestRelative = 60 * 60 * 24 * 30

	pastExpiry = int64(1)
)

// FillExpiry returns when a value that ls stores expires, or 0.
func (r Reading) FillExpiry(req *protocol.Request) int64 {
	if req.LeaseFor > 0 {
		return r.Now + int64(req.LeaseFor)
	}
	return r.Expiry(req.TTL)
}

// Expiry converts a client's expiry time to this clock: 0 is never, a negative one is now, up
// to 30 days is relative, and more is a Unix time.
func (r Reading) Expiry(exptime int64) int64 {
	switch {
	case exptime == 0:
		return 0
	case exptime < 0:
		return pastExpiry
	case exptime > longestRelative:
		exptime -= r.Unix
		if exptime <= 0 {
			return pastExpiry
		}
	}
	const longest = int64(1) << 33 // 272 years, so that the sum does not overflow
	return r.Now + min(exptime, longest)*Second
}

// TTL returns the TTL that clients see: seconds, rounded up, and -1 for never.
func (r Reading) TTL(expires int64) int64 {
	if expires == 0 {
		return -1
	}
	return (max(0, expires-r.Now) + Second - 1) / Second
}

// ExpiresAt returns the expiry of an item after the given flags. was is the expiry before them.
// T and N count in the order of the flags.
func (r Reading) ExpiresAt(req *protocol.Request, flags []byte, was int64, created bool) int64 {
	for _, f := range flags {
		switch {
		case f == 'T':
			was = r.Expiry(req.TTL)
		case f == 'N' && created:
			was = r.Expiry(req.VivifyTTL)
		}
	}
	return was
}
