package control

import (
	"errors"
	"fmt"
	"time"
)

// Settings are agreed on, so all nodes have the same. With a flag of its own a node would
// expect another end of its session than the leader.
type Settings struct {
	TTL     time.Duration // of sessions that are registered from now on
	Drift   uint64        // how much faster one clock may run than another, in percent
	Slack   time.Duration // added by the party that waits
	Margin  time.Duration // how long the source may take until the result of a COMMIT is visible
	Lease   time.Duration // the longest lease
	Intent  time.Duration // the longest intent
	Near    time.Duration // the longest near session; 0: none are granted
	Changes uint64        // counts the changes of the settings
}

// DefaultSettings returns the settings of a new cluster.
func DefaultSettings() Settings {
	return Settings{
		TTL: 3 * time.Second, Drift: 20, Slack: 100 * time.Millisecond, Margin: 500 * time.Millisecond,
		Lease: time.Minute, Intent: time.Minute,
	}
}

var errSettings = errors.New("bad settings")

// MaxTTL and MaxIntent limit all settings. A recovery waits that long, because lost nodes may
// have granted sessions and intents by settings that it does not know.
const (
	MaxTTL    = 30 * time.Second
	MaxIntent = time.Minute // the wire's maximum, too
)

// maxSetting keeps sums and parts of durations far from overflow.
const maxSetting = 365 * 24 * time.Hour

// Check returns an error if a cluster cannot work with the settings.
func (s *Settings) Check() error {
	for _, d := range []time.Duration{s.TTL, s.Slack, s.Margin, s.Lease, s.Intent, s.Near} {
		if d < 0 || d > maxSetting {
			return fmt.Errorf("%w: a duration of %v", errSettings, d)
		}
	}
	switch {
	case s.TTL < 10*time.Millisecond || s.TTL > MaxTTL || s.Near > MaxTTL:
		return fmt.Errorf("%w: a session TTL of %v, a near session of %v; the maximum is %v", errSettings, s.TTL, s.Near, MaxTTL)
	case s.Drift > 100:
		return fmt.Errorf("%w: clocks that drift by %d %%", errSettings, s.Drift)
	case s.Lease < time.Millisecond || s.Intent < time.Millisecond || s.Intent > MaxIntent:
		return fmt.Errorf("%w: leases of %v, intents of %v", errSettings, s.Lease, s.Intent)
	}
	return nil
}

// RenewEvery is the interval of renewals. Several can be lost, or a leader elected, before a
// session expires.
func (s *Settings) RenewEvery() time.Duration { return min(500*time.Millisecond, s.TTL/6) }

// Wait is how long to wait for something that its holder keeps for length: the holder's clock
// may be the slowest allowed, ours the fastest.
func (s *Settings) Wait(length time.Duration) time.Duration { return s.stretch(length) + s.Slack }

// Closure is how long a new owner keeps a shard closed, from its first request on, if bounded
// intents of that length may be outstanding; 0 if there are none.
func (s *Settings) Closure(bounded time.Duration) time.Duration {
	if bounded == 0 {
		return 0
	}
	return s.stretch(bounded) + s.Margin
}

func (s *Settings) stretch(d time.Duration) time.Duration {
	return d + (d/100)*time.Duration(s.Drift) + (d%100)*time.Duration(s.Drift)/100 + 1
}
