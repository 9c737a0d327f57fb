package deps

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// announcementCopy is a near copy of the part that all cached queries have. Without it, that key's node would see every read of the cluster.
type announcementCopy struct {
	Part
	parts.Succession
	digest     parts.Digest
	generation uint64
}

// copy returns nil unless the copy lasts by both clocks. The monotonic clock stands still while the machine sleeps.
func (c *Checker) copy() *announcementCopy { return c.copyAt(time.Now()) }

func (c *Checker) copyAt(now time.Time) *announcementCopy {
	a := c.announcement.Load()
	if a == nil || !now.Before(a.CopyEnd) || now.UnixNano() >= a.CopyEnd.UnixNano() || a.generation != c.config.Generation.Load() {
		return nil
	}
	return a
}

// covers reports whether a value that has recorded an announcement is valid under this one, which may be nil.
func (a *announcementCopy) covers(recorded parts.Digest) bool {
	return a != nil && (a.digest == recorded || a.Continues(recorded))
}

// keepCopy takes the announcement that has just been read. generation is from before its request.
func (c *Checker) keepCopy(p *Part, generation uint64) *announcementCopy {
	a := &announcementCopy{Part: *p, digest: parts.DigestOf(p.Flags, p.Data), generation: generation}
	if last := c.announcement.Load(); last != nil && last.digest == a.digest {
		a.Succession = last.Succession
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
	generation := c.config.Generation.Load()
	list = append(list, Part{Key: reserved.AnnouncementKey, Want: WantCopy})
	c.ReadParts(ctx, list)
	c.keepCopy(&list[len(keys)], generation)
	return &list[len(keys)], list[:len(keys)]
}

// HoldsAnnouncement reports whether the client has a copy of the announcement, under which a recorded one is valid.
func (c *Checker) HoldsAnnouncement(now time.Time, recorded parts.Digest) bool {
	return c.copyAt(now).covers(recorded)
}
