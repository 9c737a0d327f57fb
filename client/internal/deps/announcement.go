package deps

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasecache/leasecache/client/internal/claims"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// announcementCopy is a copy of the part that all cached queries have. Without it, that key's node would see every read of
// the cluster.
type announcementCopy struct {
	Part
	parts.Succession
	digest parts.Digest
}

// copy returns the kept copy of the announcement, or nil unless the claim on it holds.
func (c *Checker) copy() *announcementCopy {
	a := c.announcement.Load()
	if a == nil || !a.claim.Holds(claims.At(time.Now())) {
		return nil
	}
	return a
}

// covers reports whether a value that has recorded an announcement is valid under this one, which may be nil.
func (a *announcementCopy) covers(recorded parts.Digest) bool {
	return a != nil && (a.digest == recorded || a.Continues(recorded))
}

// keepCopy keeps the announcement that has just been read, and returns the kept copy.
func (c *Checker) keepCopy(p *Part) *announcementCopy {
	a := &announcementCopy{Part: *p, digest: parts.DigestOf(p.Flags, p.Data)}
	if last := c.announcement.Load(); last != nil && last.digest == a.digest {
		a.Succession = last.Succession
		if a.claim.IsZero() {
			a.claim = last.claim // it may hold again with the next lease
		}
	} else {
		_ = json.Unmarshal(p.Data, &a.Succession) // otherwise it continues none
	}
	c.announcement.Store(a)
	return a
}

// newest returns the digest that stands for a recorded announcement in a new value, whose parts may have recorded different ones.
func (c *Checker) newest(recorded parts.Digest) parts.Digest {
	if a := c.announcement.Load(); a.covers(recorded) {
		return a.digest
	}
	return recorded
}

// ReadMarkers returns the announcement and some markers. It makes the markers that are absent.
func (c *Checker) ReadMarkers(ctx context.Context, keys ...string) (announcement *Part, markers []Part) {
	list := make([]Part, len(keys), len(keys)+1)
	for i, key := range keys {
		list[i] = Part{Key: key, Want: WantMarker}
	}
	if a := c.copy(); a != nil {
		c.ReadParts(ctx, list)
		return &a.Part, list
	}
	list = append(list, Part{Key: reserved.AnnouncementKey, Want: WantAnnouncement})
	c.ReadParts(ctx, list)
	announcement = &list[len(keys)]
	if !errors.Is(announcement.Err, context.Canceled) { // a reader that gives up says nothing to the others
		c.keepCopy(announcement)
	}
	return announcement, list[:len(keys)]
}

// AnnouncementClaim returns the claim on the copy of the announcement, or nil unless a recorded one is valid under it.
func (c *Checker) AnnouncementClaim(recorded parts.Digest) *claims.Claim {
	if a := c.announcement.Load(); a.covers(recorded) {
		return &a.claim
	}
	return nil
}
