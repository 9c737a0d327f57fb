package compound

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Kind is what a client has learned about one kind of values.
type Kind struct {
	Name    string
	checker *Checker

	hasParts, hasQueries atomic.Bool
	payoff
}

// NewKind returns one for which coldLoads keys may be loaded without any hit, before only keys that repeat are cached.
func NewKind(c hook.Client, name string, coldLoads int32) *Kind {
	c.ReportKinds()
	return &Kind{Name: name, checker: CheckerOf(c), payoff: payoff{coldLoads: coldLoads}}
}

// Source is one loader of a Kind.
type Source struct {
	*Kind
	database atomic.Value // the Database of its last load with cached queries
}

// Read is one call of Get or GetMulti. Its user embeds it, and completes it as a hook.Judge.
type Read struct {
	hook.Read
	source *Source

	guess   placedList
	guessed check

	asked, admitted bool
}

// Begin prepares an empty Read. Inside a loader that is to be cached, every part must be cached too.
func (r *Read) Begin(ctx context.Context, s *Source, judge hook.Judge) {
	r.source, r.Judge = s, judge
	r.Sparing = s.sparing() && (RecorderOf(ctx) == nil || hook.ScopeOf(ctx).Direct)
}

// Guess sends the check of the parts that a key's value had last time with the request for the value. Either may arrive first: both are sent
// after the call has begun, so both show every write that was acknowledged before it.
func (r *Read) Guess(key string) {
	if r.Sparing || !r.source.hasParts.Load() {
		return
	}
	if list, known := r.source.checker.lists.Get(key); known {
		r.guessed = r.source.checker.newCheck()
		r.guess = r.guessed.add(list)
		r.Along = r.guessed.parts
	}
}

// listOf returns nil if a hit has no parts, or has a verdict already.
func listOf(h *hook.Hit) (list []byte) {
	if h.Cause == "" {
		list, _, _ = reserved.SplitParts(h.Flags, h.Data)
	}
	return list
}

// CheckParts gives a verdict to each hit whose parts are not all current.
func (r *Read) CheckParts(ctx context.Context, hits []*hook.Hit) {
	if len(hits) == 1 && r.Along != nil {
		if r.guess.stored == string(listOf(hits[0])) {
			r.guessed.complete(ctx)
			r.judge(ctx, hits[0], &r.guessed, &r.guess)
			return
		}
		r.source.checker.lists.Delete(hits[0].Key)
	}
	if slices.ContainsFunc(hits, func(h *hook.Hit) bool { return listOf(h) != nil }) {
		r.checkAll(ctx, hits)
	}
}

func (r *Read) checkAll(ctx context.Context, hits []*hook.Hit) {
	checker := r.source.checker
	r.source.hasParts.Store(true)
	c, lists := checker.newCheck(), make(map[string]placedList) // the rows of a batch have the same list
	c.places = make(map[string]int)
	for _, h := range hits {
		stored := listOf(h)
		if _, known := lists[string(stored)]; stored != nil && !known {
			list := c.add(parseList(stored))
			lists[list.stored] = list
			if len(hits) == 1 {
				checker.lists.Put(h.Key, list.partList)
			}
		}
	}
	checker.client.ReadParts(ctx, c.parts)
	c.complete(ctx)
	for _, h := range hits {
		if stored := listOf(h); stored != nil {
			r.judge(ctx, h, &c, new(lists[string(stored)]))
		}
	}
}

func (r *Read) judge(ctx context.Context, h *hook.Hit, c *check, list *placedList) {
	c.judge(h, list)
	switch {
	case h.Cause == "" && !r.source.owns(ctx, listOf(h)):
		Skip(h, client.MissFormat)
	case h.Cause != "" && !h.Keep && r.source.hasQueries.Load():
		r.source.noteChange(h)
	}
}

// Admit decides once for all keys of a call, because one query loads them.
func (r *Read) Admit(key string) bool {
	if !r.asked {
		r.asked, r.admitted = true, r.source.admit(key)
	}
	return r.admitted
}

// End takes the value that the caller gets for a key. Inside a loader, that becomes a part.
func (r *Read) End(ctx context.Context, key string, v *client.Value) {
	RecorderOf(ctx).add(r.source, key, v)
	switch {
	case !r.source.hasQueries.Load():
	case IsHit(v):
		r.source.noteHit(key)
	default:
		r.source.noteLoad(key, v.Cached)
	}
}

// IsHit tells a value from the cache from one that was loaded after its reader had called.
func IsHit(v *client.Value) bool { return v.Cached && v.TTL == 0 }
