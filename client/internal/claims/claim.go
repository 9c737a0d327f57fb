// Package claims has a client's rights to use copies of cached values without asking.
//
// The client has a short lease from each node, and a lasting claim on each key that it keeps. A copy needs both. The node
// recalls a key with the reply that renews the lease, and lets its writer wait for the next request. See
// server/internal/holders for that side.
package claims

import (
	"context"
	"slices"
	"sync/atomic"
	"time"
)

// Instant is a time by both clocks. The monotonic one stands still while the machine sleeps, and the other one can be set back.
type Instant struct{ mono, wall int64 }

var origin = time.Now()

// At returns the Instant of a time.
func At(t time.Time) Instant { return Instant{mono: int64(t.Sub(origin)), wall: t.UnixNano()} }

// before reports whether a is before end by both clocks. It is false if end is the zero Instant.
func (a Instant) before(end Instant) bool { return a.mono < end.mono && a.wall < end.wall }

// Claim is the right to use a copy of one key. The zero Claim never holds.
type Claim struct {
	holder *Holder
	since  uint64 // the number of the holder's last reply before the read, because a notice can overtake the value
	slot   *atomic.Uint64
	end    Instant
}

// Granted completes the claim of a read with the life that its reply has granted, which may be 0.
func (c Claim) Granted(sent time.Time, life time.Duration) Claim {
	if c.holder == nil || life == 0 {
		return Claim{}
	}
	c.end = At(sent.Add(life))
	return c
}

// IsZero reports whether no copy was granted.
func (c *Claim) IsZero() bool { return c.holder == nil }

// Holds reports whether the copy has every change that was acknowledged before a time. It reads the lease before the
// notices, because a newer lease may come with newer notices.
func (c *Claim) Holds(now Instant) bool {
	return !c.IsZero() && c.holder.leased(now) && !c.Lost(now)
}

// Lost reports whether no further lease can make the claim hold.
func (c *Claim) Lost(now Instant) bool { return c.IsZero() || !now.before(c.end) || c.recalled() }

func (c *Claim) recalled() bool {
	h := c.holder
	return c.slot.Load() > c.since || h.last.Load().restarted > c.since || h.set.voided.Load() > c.since
}

// AwaitLeases waits for the leases that some claims lack at a time. It gives up if a node is late by limit, and at once if
// no lease can make all claims hold. A delay of this process does not count:
//
//	1 The process lacks CPU time, and reads a renewal late. 2 Its readers give up, and ask the nodes. 3 That takes ten
//	times the CPU time of a copy, so the next renewal is later still.
func AwaitLeases(ctx context.Context, all []Claim, now Instant, limit time.Duration) {
	if slices.ContainsFunc(all, func(c Claim) bool { return c.Lost(now) }) {
		return
	}
	// A timer for each reader would cost as much as its read, so only a reader in a hurry gets one.
	var late <-chan time.Time
	end, hasDeadline := ctx.Deadline()
	if hasDeadline && time.Until(end) < 2*maxStretch*limit {
		late = time.After(time.Until(end) / 4) // the caller may still have to ask the nodes and the database
	}
	for {
		next := demandLeases(all, now)
		if next == nil {
			return
		}
		select {
		case <-next.arrivedOrOverdue(limit):
			if next.overdue.Load() {
				return
			}
		case <-late:
			return
		case <-ctx.Done():
			return
		}
	}
}

// demandLeases asks for all missing leases at once. It returns one of their replies, or nil if there is nothing to wait for.
func demandLeases(all []Claim, now Instant) (awaited *nextReply) {
	for i := range all {
		h := all[i].holder
		last := h.last.Load()
		if now.before(last.leaseEnd) {
			continue
		}
		h.demandLease()
		if h.failing.Load() {
			return nil
		}
		awaited = last.next
	}
	return awaited
}
