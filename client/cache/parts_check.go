package cache

import (
	"context"
	"maps"
	"slices"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/recent"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// verdicts say of stored lists of parts whether they are current, changed or unconfirmed. They count only for the call that has
// checked them.
//
// Writers know nothing of this. Tags on the value would save the check, but are not safe:
//
//	1: W commits under an intent on the part. 2: it dies before it invalidates the tag. 3: the value stays old.
type verdicts map[string]layout

// partsToCheck returns the list of a hit that has parts, else nil.
func partsToCheck(v *client.Value) []byte {
	if v.Flags&reserved.FlagParts == 0 || !isHit(v) {
		return nil
	}
	list, _, _ := reserved.SplitParts(v.Flags, v.Data)
	return list
}

// partChecker compares lists of parts with the cache, for all typed caches of a client. A hit should neither move its parts nor wait for a
// second round trip, so it remembers two things. Whatever it forgets costs only time.
type partChecker struct {
	client hook.Client
	seen   *recent.Map[seenPart] // by the key of a part
	lists  *recent.Map[partList] // the last one of a value, by its key
}

// seenPart is the digest of a value that a peek has fetched. While the key's value has that identity, it need not be fetched again.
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

// The memory of a partChecker, in bytes.
const (
	seenBytes = 8 << 20
	listBytes = 8 << 20
)

func newPartChecker(c hook.Client) *partChecker {
	return &partChecker{
		client: c,
		seen:   recent.New(seenBytes, func(seenPart) int { return 0 }),
		lists:  recent.New(listBytes, func(l partList) int { return 2*len(l.stored) + 16*len(l.keys) }),
	}
}

func parseList(stored []byte) partList {
	all, _ := parts.Parse(stored)
	l := partList{stored: string(stored), keys: slices.Sorted(maps.Keys(all)), digests: make([]parts.Digest, len(all))}
	for i, key := range l.keys {
		l.digests[i] = all[key]
	}
	return l
}

// partCheck is one batch of peeks.
type partCheck struct {
	hook.Along
	seen []seenPart // for each peek, what is known of its key
}

func (p *partChecker) prepare(keys []string) *partCheck {
	check := &partCheck{Along: hook.Along{Peeks: make([]hook.Peek, len(keys))}, seen: make([]seenPart, len(keys))}
	for i, key := range keys {
		check.seen[i], _ = p.seen.Get(key)
		check.Peeks[i] = hook.Peek{Key: key, OnlyIdentity: check.seen[i].identity.Token != 0}
	}
	return check
}

// complete follows the peeks. It fetches the parts that have a new identity, so that seen has the digest of each hit.
func (p *partChecker) complete(ctx context.Context, check *partCheck) {
	var fetches []hook.Peek
	var places []int
	for i := range check.Peeks {
		if now := &check.Peeks[i]; now.Hit && now.OnlyIdentity && now.Identity != check.seen[i].identity {
			fetches, places = append(fetches, hook.Peek{Key: now.Key}), append(places, i)
		}
	}
	if len(fetches) > 0 {
		p.client.PeekAll(ctx, fetches)
		for n, i := range places {
			check.Peeks[i] = fetches[n]
		}
	}
	for i := range check.Peeks {
		if now := &check.Peeks[i]; now.Hit && !now.OnlyIdentity {
			check.seen[i] = seenPart{now.Identity, parts.DigestOf(now.Flags, now.Data)}
			p.seen.Put(now.Key, check.seen[i])
		}
	}
}

// verdict compares a list with a complete check. place returns the peek for the list's part i.
func (check *partCheck) verdict(list *partList, place func(i int) int) layout {
	if len(list.keys) == 0 {
		return changed
	}
	is := current
	for n, digest := range list.digests {
		if i := place(n); !check.Peeks[i].Known {
			is = unconfirmed
		} else if !check.Peeks[i].Hit || check.seen[i].digest != digest {
			return changed // whatever the others are: the new value may not have the part that is in doubt
		}
	}
	return is
}

// checkAll compares lists with the cache, in one batch.
func (p *partChecker) checkAll(ctx context.Context, lists [][]byte) verdicts {
	if len(lists) == 0 {
		return nil
	}
	parsed, places := make(map[string]partList), make(map[string]int)
	var keys []string
	for _, stored := range lists {
		if _, done := parsed[string(stored)]; done { // the rows of a batch have the same one
			continue
		}
		list := parseList(stored)
		parsed[list.stored] = list
		for _, key := range list.keys {
			if _, known := places[key]; !known {
				places[key], keys = len(keys), append(keys, key)
			}
		}
	}
	check := p.prepare(keys)
	p.client.PeekAll(ctx, check.Peeks)
	p.complete(ctx, check)
	result := make(verdicts, len(parsed))
	for _, list := range parsed {
		result[list.stored] = check.verdict(&list, func(i int) int { return places[list.keys[i]] })
	}
	return result
}

// guess is the check of the parts that a key's value had last time, which travels with the request for the value. Either may arrive first:
// both are sent after the call has begun, so both show every write that was acknowledged before it.
type guess struct {
	list  partList
	check *partCheck // nil if there is no guess
}

func (p *partChecker) guess(key string) (g guess) {
	if g.list, _ = p.lists.Get(key); len(g.list.keys) > 0 {
		g.check = p.prepare(g.list.keys)
	}
	return g
}

// checkOne compares the list of a key's value with the cache. It sends no request if the guess was right.
func (p *partChecker) checkOne(ctx context.Context, key string, stored []byte, g guess) verdicts {
	if g.list.stored != string(stored) {
		g = guess{list: parseList(stored)}
		p.lists.Put(key, g.list)
	}
	if g.check == nil || !g.check.Done {
		g.check = p.prepare(g.list.keys)
		p.client.PeekAll(ctx, g.check.Peeks)
	}
	p.complete(ctx, g.check)
	return verdicts{g.list.stored: g.check.verdict(&g.list, func(i int) int { return i })}
}

// accept decodes a value for the caller, and notes it as a part if that is a loader. checked must have its partsToCheck.
func (c *Cache[K, V]) accept(ctx context.Context, key string, v *client.Value, checked verdicts) (value V, is layout, err error) {
	if list := partsToCheck(v); list != nil && !c.isAhead(*v) {
		if checked[string(list)] != current {
			return value, checked[string(list)], nil
		}
		if !c.ownsQueries(ctx, list) {
			return value, unconfirmed, nil
		}
	}
	if value, is, err = decodeWithin[V](ctx, &c.settings, *v); is == current || is == missing {
		caller := recorderOf(ctx)
		caller.add(c.client, key, v)
		caller.inherit(c.database)
	}
	return value, is, err
}

// ownsQueries reports whether the cached queries in a value, if it has any, have read the database that this cache's loader would read.
func (c *Cache[K, V]) ownsQueries(ctx context.Context, list []byte) bool {
	announcement, has := parts.Find(list, reserved.AnnouncementKey)
	if !has {
		return true
	}
	db, known := c.database.Load().(hook.Database)
	if !known {
		db = hook.Of(c.client).Databases()
	}
	return db.Owns(ctx, announcement)
}
