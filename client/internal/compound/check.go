// Package compound is for values that are made from parts: other cached values, or the markers of queries. It records the parts during a load,
// checks them at each hit, and notices when that does not pay.
//
// Writers know nothing of this. Tags on the value would save the check, but are not safe:
//
//	1: W commits under an intent on the part. 2: it dies before it invalidates the tag. 3: the value stays old.
package compound

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/recent"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Checker compares lists of parts with the cache. A hit should neither move its parts nor wait for a second round trip, so it remembers what it
// has seen. Whatever it forgets costs only time.
type Checker struct {
	Unconfirmed Unconfirmed

	client       hook.Client
	seen         *recent.Map[seenPart] // by the key of a part
	lists        *recent.Map[partList] // the last one of a value, by its key
	announcement atomic.Pointer[announcementCopy]
	databases    databases
	misses       func() *missTable
}

// seenPart is the digest of a value that a check has fetched. While the key's value has that identity, it need not be fetched again.
type seenPart struct {
	identity hook.Identity
	digest   parts.Digest
}

// partList is a stored list, and what it says. A damaged one says nothing.
type partList struct {
	stored  string
	keys    []string
	digests []parts.Digest
}

// The memory of a Checker, in bytes.
const (
	seenBytes = 8 << 20
	listBytes = 8 << 20
)

// CheckerOf returns the only one of a client.
func CheckerOf(c hook.Client) *Checker {
	if c.Checker().Load() == nil {
		c.Checker().CompareAndSwap(nil, &Checker{
			client: c,
			seen:   recent.New(seenBytes, func(seenPart) int { return 0 }),
			lists:  recent.New(listBytes, func(l partList) int { return 2*len(l.stored) + 16*len(l.keys) }),
			misses: sync.OnceValue(func() *missTable { return new(missTable) }),
		})
	}
	return c.Checker().Load().(*Checker)
}

func parseList(stored []byte) partList {
	all, _ := parts.Parse(stored)
	l := partList{stored: string(stored), keys: slices.Sorted(maps.Keys(all)), digests: make([]parts.Digest, len(all))}
	for i, key := range l.keys {
		l.digests[i] = all[key]
	}
	return l
}

// check is one batch of reads, for one or more lists. It counts only for the call that has made it.
type check struct {
	checker    *Checker
	generation uint64
	announced  *announcementCopy // nil unless the check has read the announcement
	parts      []hook.Part
	seen       []seenPart     // for each part
	places     map[string]int // of the parts; nil if there is only one list
}

// placedList is a list in a check.
type placedList struct {
	partList
	places []int // of each key in check.parts, or inCopy
}

const inCopy = -1

func (c *Checker) newCheck() check {
	return check{checker: c, generation: c.client.Near().Generation.Load()}
}

func (c *check) add(list partList) placedList {
	places := make([]int, len(list.keys))
	c.parts, c.seen = slices.Grow(c.parts, len(places)), slices.Grow(c.seen, len(places))
	for i, key := range list.keys {
		if key == reserved.AnnouncementKey && c.checker.copy().covers(list.digests[i]) {
			places[i] = inCopy
		} else {
			places[i] = c.place(key)
		}
	}
	return placedList{list, places}
}

func (c *check) place(key string) int {
	if place, known := c.places[key]; known {
		return place
	}
	if c.places != nil {
		c.places[key] = len(c.parts)
	}
	part := hook.Part{Key: key}
	seen, _ := c.checker.seen.Get(key)
	if key == reserved.AnnouncementKey {
		part.Want = hook.WantCopy
	} else if seen.identity.Token != 0 {
		part.Want = hook.WantIdentity
	}
	c.parts, c.seen = append(c.parts, part), append(c.seen, seen)
	return len(c.parts) - 1
}

// complete follows the reads. It fetches the parts that have a new identity, so that seen has the digest of each one that is there.
func (c *check) complete(ctx context.Context) {
	var fetches []hook.Part
	var places []int
	for i := range c.parts {
		if now := &c.parts[i]; now.Err == nil && now.Want == hook.WantIdentity && now.Identity != c.seen[i].identity {
			fetches, places = append(fetches, hook.Part{Key: now.Key}), append(places, i)
		}
	}
	if len(fetches) > 0 {
		c.checker.client.ReadParts(ctx, fetches)
		for n, i := range places {
			c.parts[i] = fetches[n]
		}
	}
	for i := range c.parts {
		switch now := &c.parts[i]; {
		case now.Err != nil:
		case now.Want == hook.WantCopy:
			c.announced = c.checker.keepCopy(now, c.generation)
		case now.Want == hook.WantValue:
			c.seen[i] = seenPart{now.Identity, parts.DigestOf(now.Flags, now.Data)}
			c.checker.seen.Put(now.Key, c.seen[i])
		}
	}
}

// judge gives a hit its verdict. A changed part outweighs one that is in doubt, because the new value may not have that one.
func (c *check) judge(h *hook.Hit, list *placedList) {
	if len(list.keys) == 0 {
		Reject(h, client.MissFormat)
	}
	for n, i := range list.places {
		if i == inCopy {
			continue
		}
		switch now := &c.parts[i]; {
		case now.Want == hook.WantCopy && c.announced.covers(list.digests[n]):
		case now.Want != hook.WantCopy && now.Err == nil && c.seen[i].digest == list.digests[n]:
		case now.Err != nil && now.Err != hook.ErrAbsent:
			if h.Cause == "" {
				Skip(h, client.MissUnconfirmed)
			}
		case now.Key == reserved.AnnouncementKey:
			Reject(h, client.MissSchema)
			return
		case h.Part == "":
			Reject(h, client.MissChanged)
			h.Part = parts.Source(now.Key)
		}
	}
}

// Reject is the verdict on a value that is to be replaced.
func Reject(h *hook.Hit, cause client.MissCause) { h.Cause, h.Part, h.Keep = string(cause), "", false }

// Skip is the verdict on a value that stays for other readers.
func Skip(h *hook.Hit, cause client.MissCause) { h.Cause, h.Keep = string(cause), true }
