package local

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/claims"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Copy is a cached value in this process. Its exported fields do not change after Memory.Keep.
type Copy struct {
	Key     string
	Version uint64 // see client.LeaseResult
	Value   Value

	claims       []claims.Claim  // on its key and its parts
	ownClaim     [1]claims.Claim // the memory of claims, if it has no parts
	announcement parts.Digest    // under which its queries ran
	hasQueries   bool

	used       atomic.Bool
	name       uint64
	size       int
	prev, next *Copy // in Memory.order
}

// Value is a decoded value that nobody changes.
type Value interface {
	// Size returns the bytes of memory that it holds.
	Size() int
	// Stored returns what it was decoded from, without the parts.
	Stored() (flags uint32, data string)
}

// NewCopy makes an in-process copy of a hit that has passed its check, with the claim on its key. It returns nil unless all parts have
// claims too:
//
//	1 C keeps a page that was made from k. 2 A writer of k waits only for the holders of k. 3 C reads the old page.
func NewCopy(h *deps.Hit, own claims.Claim, version uint64) *Copy {
	if own.IsZero() || slices.ContainsFunc(h.Claims, func(c claims.Claim) bool { return c.IsZero() }) {
		return nil
	}
	c := &Copy{Key: h.Key, Version: version, ownClaim: [1]claims.Claim{own}}
	c.claims = append(c.ownClaim[:], h.Claims...)
	list, _, _ := reserved.SplitParts(h.Flags, h.Data)
	c.announcement, c.hasQueries = parts.Find(list, reserved.AnnouncementKey)
	return c
}

// Confirms reports whether a loader's cache may serve a copy to a call that began at some time. It may wait for a lease.
func (m *Memory) Confirms(ctx context.Context, s *deps.Source, c *Copy, began time.Time) bool {
	now := claims.At(began)
	if !m.holds(c, now) && !m.holdsSoon(ctx, c, now) {
		return false
	}
	return m.config.Admit(ctx, began) && (!c.hasQueries || s.OwnsUnder(ctx, c.announcement))
}

// holds reports whether all claims of a copy are still valid. For the announcement it uses the client's newest claim, so that a copy
// outlives the follower's refreshes of that key.
func (m *Memory) holds(c *Copy, now claims.Instant) bool {
	for i := range c.claims {
		if !c.claims[i].Holds(now) {
			return false
		}
	}
	if !c.hasQueries {
		return true
	}
	announced := m.config.Checker.AnnouncementClaim(c.announcement)
	return announced != nil && announced.Holds(now)
}

// holdsSoon waits briefly for the renewal of a copy's claims, and reports whether they hold then. It leaves nearly all of the caller's
// time for a read from the nodes.
func (m *Memory) holdsSoon(ctx context.Context, c *Copy, now claims.Instant) bool {
	needed := c.claims
	if slices.ContainsFunc(needed, func(c claims.Claim) bool { return c.Lost(now) }) {
		m.drop(c)
		return false
	}
	if c.hasQueries {
		announced := m.config.Checker.AnnouncementClaim(c.announcement)
		if announced == nil {
			return false
		}
		needed = append(slices.Clip(needed), *announced)
	}
	claims.AwaitLeases(ctx, needed, now, m.config.RequestTimeout/20)
	return m.holds(c, now)
}
