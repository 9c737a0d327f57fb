package deps

import (
	"context"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Check compares the parts of the hits of one read with the cache. With a nil Source, it has nothing to do.
type Check struct {
	Source      *Source
	WantsCopies bool
	Query       Query // or nil. With one, the check makes the absent markers, so that a load can begin at once

	batch   batch // the last one
	guess   placedList
	guessed bool // batch has the parts of guess, and no hit was judged yet
}

// Query is a read whose statement is known before its load.
type Query interface {
	// FirstMarkers returns the markers that the load would read before any probe.
	FirstMarkers() []string
}

// Guess prepares the check of the parts that a key's value had last time, or else of the first markers of its query.
func (c *Check) Guess(key string) {
	if !c.Source.hasParts.Load() && c.Query == nil {
		return
	}
	checker := c.Source.checker
	list, known := checker.lists.Get(key)
	c.guessed = known || c.Query != nil
	c.beginBatch()
	switch {
	case known:
		c.guess = c.batch.add(list)
	case c.Query != nil:
		for _, marker := range c.Query.FirstMarkers() {
			c.batch.place(marker, false)
		}
		if checker.copy() == nil {
			c.batch.place(reserved.AnnouncementKey, false)
		}
	}
}

func (c *Check) beginBatch() {
	c.batch = batch{checker: c.Source.checker, wantsCopies: c.WantsCopies, makesMarkers: c.Query != nil}
}

// HasGuess reports whether the request for the value must go through SendWithGuess.
func (c *Check) HasGuess() bool { return c.guessed }

// SendWithGuess reads the value and its likely parts in one round trip. Either may arrive first: both are sent after
// the read has begun, so both show every write that was acknowledged before it.
func (c *Check) SendWithGuess(ctx context.Context, items []routing.Item, limit time.Duration) {
	c.Source.checker.readParts(ctx, items, c.batch.parts, limit)
}

// Judge gives a verdict to each hit whose parts are not all current.
func (c *Check) Judge(ctx context.Context, hits []*Hit) {
	for _, h := range hits {
		if reserved.HasLaterVersion(h.Flags, c.Source.Version) {
			h.Skip(Format)
		}
	}
	guessed := c.guessed
	c.guessed = false
	if guessed && len(hits) == 1 && c.guess.stored != "" {
		if c.guess.stored == string(hits[0].list()) {
			c.batch.complete(ctx)
			c.judge(ctx, hits[0], &c.guess)
			return
		}
		c.Source.checker.lists.Delete(hits[0].Key)
	}
	switch {
	case slices.ContainsFunc(hits, func(h *Hit) bool { return h.list() != nil }):
		if !guessed || slices.ContainsFunc(c.batch.parts, func(p Part) bool { return p.Err != nil }) {
			c.beginBatch()
		}
		c.judgeAll(ctx, hits)
	case guessed && c.Query != nil:
		c.batch.complete(ctx) // for Found
	}
}

// judgeAll reads the parts that the batch does not have yet.
func (c *Check) judgeAll(ctx context.Context, hits []*Hit) {
	checker := c.Source.checker
	c.Source.hasParts.Store(true)
	read := len(c.batch.parts)
	c.batch.places = make(map[string]int)
	for i := range read {
		c.batch.places[c.batch.parts[i].Key] = i
	}
	lists := make(map[string]placedList) // the rows of one load have the same list
	for _, h := range hits {
		stored := h.list()
		if _, known := lists[string(stored)]; stored != nil && !known {
			list := c.batch.add(parseList(stored))
			lists[list.stored] = list
			if len(hits) == 1 {
				checker.lists.Put(h.Key, list.partList)
			}
		}
	}
	checker.ReadParts(ctx, c.batch.parts[read:])
	c.batch.complete(ctx)
	for _, h := range hits {
		if stored := h.list(); stored != nil {
			c.judge(ctx, h, new(lists[string(stored)]))
		}
	}
}

func (c *Check) judge(ctx context.Context, h *Hit, list *placedList) {
	c.batch.judge(h, list)
	if h.Cause == "" && !c.Source.owns(ctx, h.list()) {
		h.Skip(Format)
	}
	for _, session := range list.sessions {
		if h.Cause == "" {
			c.Source.judgeSession(h, session)
		}
	}
}

// Found returns the parts that the last check has found in the cache, so that a load need not read them again.
func (c *Check) Found() parts.List {
	if !c.batch.completed {
		return nil
	}
	found := make(parts.List, len(c.batch.parts))
	for i := range c.batch.parts {
		if p := &c.batch.parts[i]; p.Err == nil && p.Want != WantAnnouncement && !p.isOnlyAnchor {
			found[p.Key] = c.batch.seen[i].digest
		}
	}
	return found
}
