package deps

import (
	"context"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// batch has the reads of the parts of one or more lists. It counts only for the call that has made it.
type batch struct {
	checker      *Checker
	wantsCopies  bool
	makesMarkers bool // that are absent, for the load that will follow
	completed    bool
	announced    *announcementCopy // nil unless the batch has read the announcement
	parts        []Part
	seen         []seenPart     // for each part
	places       map[string]int // of the parts; nil if there is only one list
}

// placedList is a list in a batch.
type placedList struct {
	partList
	places []int // of each key in batch.parts, or inCopy
}

const inCopy = -1

func (b *batch) add(list partList) placedList {
	places := make([]int, len(list.keys))
	b.parts = slices.Grow(b.parts, len(places))
	b.seen = slices.Grow(b.seen, len(places))
	for i, key := range list.keys {
		if key == reserved.AnnouncementKey && b.checker.copy().covers(list.digests[i]) {
			places[i] = inCopy
		} else {
			places[i] = b.place(key, list.digests[i].IsAnchor())
		}
	}
	return placedList{list, places}
}

func (b *batch) place(key string, isAnchor bool) int {
	if place, known := b.places[key]; known {
		b.parts[place].isOnlyAnchor = b.parts[place].isOnlyAnchor && isAnchor
		return place
	}
	if b.places != nil {
		b.places[key] = len(b.parts)
	}
	part := Part{Key: key, wantsCopy: b.wantsCopies, isOnlyAnchor: isAnchor}
	seen, _ := b.checker.seen.Get(key)
	switch {
	case key == reserved.AnnouncementKey:
		part.Want = WantAnnouncement
	case b.makesMarkers && strings.HasPrefix(key, reserved.MarkerPrefix):
		part.Want = WantMarker
	case isAnchor, seen.identity.Token != 0:
		part.Want = WantIdentity
	}
	b.parts = append(b.parts, part)
	b.seen = append(b.seen, seen)
	return len(b.parts) - 1
}

// complete finishes a batch after its reads. It fetches the parts that have a new identity, so that seen has the digest of each part
// that exists, except for anchors.
func (b *batch) complete(ctx context.Context) {
	b.completed = true
	var fetches []Part
	var places []int
	for i := range b.parts {
		now := &b.parts[i]
		if now.Err == nil && now.Want == WantIdentity && !now.isOnlyAnchor && now.Identity != b.seen[i].identity {
			fetches = append(fetches, Part{Key: now.Key, wantsCopy: b.wantsCopies})
			places = append(places, i)
		}
	}
	if len(fetches) > 0 {
		b.checker.ReadParts(ctx, fetches)
		for n, i := range places {
			b.parts[i] = fetches[n]
		}
	}
	for i := range b.parts {
		now := &b.parts[i]
		switch {
		case now.Err == ErrBusy && now.Want == WantMarker: // another reader is making a new one
			now.Err = ErrAbsent
		case now.Err != nil:
		case now.Want == WantAnnouncement:
			b.announced = b.checker.keepCopy(now)
		case now.Want == WantValue, now.Want == WantMarker && !b.seen[i].is(now.Identity):
			_, flags, _ := reserved.SplitParts(now.Flags, now.Data)
			b.seen[i] = seenPart{now.Identity, parts.DigestOf(now.Flags, now.Data), flags}
			b.checker.seen.Put(now.Key, b.seen[i])
		}
	}
}

// judge gives a hit its verdict. A changed part outweighs a part that is in doubt, because the new value
// may not have the doubtful part.
func (b *batch) judge(h *Hit, list *placedList) {
	if len(list.keys) == 0 {
		h.Reject(Format)
	}
	for n, i := range list.places {
		if i == inCopy {
			continue
		}
		now := &b.parts[i]
		switch {
		case now.Want == WantAnnouncement && b.announced.covers(list.digests[n]):
		case now.Err == nil && now.Identity.isAnchoredBy(list.digests[n]):
			b.addClaim(h, now)
		case now.Want != WantAnnouncement && now.Err == nil && !now.isOnlyAnchor && b.seen[i].digest == list.digests[n]:
			b.checker.judgeFormat(h, now.Key, b.seen[i].flags)
			b.addClaim(h, now)
		case now.Err != nil && now.Err != ErrAbsent:
			if h.Cause == "" {
				h.Skip(unconfirmed)
			}
		case now.Key == reserved.AnnouncementKey:
			h.Reject(schema)
			return
		case h.Part == "":
			h.Reject(changed)
			h.Part = parts.Source(now.Key)
		}
	}
}

func (b *batch) addClaim(h *Hit, part *Part) {
	if b.wantsCopies {
		h.Claims = append(h.Claims, part.claim)
	}
}
