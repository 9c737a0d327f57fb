package compound

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// announcementCopy is a near copy of the part that all cached queries have. Without it, that key's node would see every read of the cluster.
type announcementCopy struct {
	hook.Part
	digest     parts.Digest
	generation uint64
}

// copy returns nil unless there is one that lasts by both clocks. The monotonic one stands still while the machine sleeps.
func (c *Checker) copy() *announcementCopy {
	a, now := c.announcement.Load(), time.Now()
	if a == nil || !now.Before(a.CopyEnd) || now.UnixNano() >= a.CopyEnd.UnixNano() || a.generation != c.client.Near().Generation.Load() {
		return nil
	}
	return a
}

func (c *Checker) hasCopyOf(digest parts.Digest) bool {
	a := c.copy()
	return a != nil && a.digest == digest
}

// keepCopy takes any part that has just been read. generation is from before its request.
func (c *Checker) keepCopy(p *hook.Part, generation uint64) {
	if p.Want == hook.WantCopy {
		c.announcement.Store(&announcementCopy{*p, parts.DigestOf(p.Flags, p.Data), generation})
	}
}

// ReadMarkers returns the announcement and some markers. It makes the markers that are absent.
func (c *Checker) ReadMarkers(ctx context.Context, keys ...string) (announcement *hook.Part, markers []hook.Part) {
	list := make([]hook.Part, len(keys), len(keys)+1)
	for i, key := range keys {
		list[i] = hook.Part{Key: key, Want: hook.WantMarker}
	}
	if a := c.copy(); a != nil {
		c.client.ReadParts(ctx, list)
		return &a.Part, list
	}
	generation := c.client.Near().Generation.Load()
	list = append(list, hook.Part{Key: reserved.AnnouncementKey, Want: hook.WantCopy})
	c.client.ReadParts(ctx, list)
	c.keepCopy(&list[len(keys)], generation)
	return &list[len(keys)], list[:len(keys)]
}
