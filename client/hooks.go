package client

import (
	"context"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/protocol"
)

func init() {
	warning.Of = func(c any) *warning.Log { return c.(*Client).warnings }
	hook.Of = func(c any) hook.Client { return hooks{c.(*Client)} }
	hook.WithGrant = func(g *hook.Grant) any { return GetOption(func(o *getOptions) { o.grant = g }) }
	hook.WithName = func(name any, create func(any) hook.Speller) any {
		return UpdateOption(func(o *updateOptions) {
			if o.typed == nil {
				o.typed = &typedNames{create: create}
			}
			o.typed.names = append(o.typed.names, name)
		})
	}
}

// hooks implements hook.Client.
type hooks struct{ c *Client }

func (h hooks) PeekAll(ctx context.Context, keys []string) []hook.Peeked {
	r := &protocol.Request{Verb: protocol.VerbLG, Peek: true, StaleOK: true} // only then does the server tell of a refresh
	r.Echo.Flags = flagsAll
	items := make([]item, len(keys))
	for i, key := range keys {
		items[i] = item{req: r, key: []byte(key)}
	}
	h.c.doAll(ctx, readLane, items, h.c.o.RequestTimeout, nil)
	list := make([]hook.Peeked, len(keys))
	for i := range items {
		if rep := &items[i].rep; items[i].err == nil && (rep.code == protocol.CodeVA || rep.code == protocol.CodeEN) {
			list[i] = hook.Peeked{
				Known: true, Hit: rep.code == protocol.CodeVA && !rep.x, Refreshing: rep.leased,
				Version: rep.version, Flags: rep.flags, Data: rep.value,
			}
		}
	}
	return list
}

func (h hooks) Patience(ctx context.Context, key string) time.Duration {
	if mustNotWait(ctx, h.c, key) {
		return 0
	}
	return h.c.o.MaxWait
}

func (h hooks) Uncacheable(key string) bool { return h.c.uncacheable.has(key) }

func (h hooks) RequireRule(kind string) { h.c.followed.Store(kind, true) }

func (h hooks) Near() *hook.Near { return &h.c.near }

func (h hooks) CountCopyHit(ctx context.Context, kind string) {
	h.c.stats.copyHits.add()
	if list := h.c.observers.Load(); list != nil {
		list.read(ctx, ReadEvent{Result: ReadCopy, Kind: kind, Keys: 1})
	}
}

func (h hooks) SharesKeys(other hook.Client) bool {
	a, b := h.c, other.(hooks).c
	if a.o.Namespace != b.o.Namespace {
		return false
	}
	first, second := a.last.Load(), b.last.Load()
	return slices.Equal(a.o.Addrs, b.o.Addrs) || first != nil && second != nil && first.ID == second.ID
}

func (h hooks) Speller(create func(any) hook.Speller) hook.Speller {
	if h.c.speller.Load() == nil {
		h.c.speller.CompareAndSwap(nil, create(h.c))
	}
	return h.c.speller.Load().(hook.Speller)
}

// typedNames are the arguments of hook.WithName in one update.
type typedNames struct {
	names  []any
	create func(any) hook.Speller
}

// spell returns the context and all keys of an update, and adds the tags of typed caches to o.
func (c *Client) spell(ctx context.Context, keys []string, o *updateOptions) (context.Context, []string, error) {
	var names []any
	speller, _ := c.speller.Load().(hook.Speller)
	if o.typed != nil {
		names, speller = o.typed.names, hooks{c}.Speller(o.typed.create)
	}
	if speller == nil {
		return ctx, keys, nil
	}
	ctx, keys, tags, err := speller.Update(ctx, keys, names)
	if len(tags) > 0 {
		WithTags(tags...)(o)
	}
	return ctx, keys, err
}
