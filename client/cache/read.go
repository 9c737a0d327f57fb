package cache

import (
	"cmp"
	"context"
	"errors"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/compound"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Get returns a row, from the cache or the database. The error is ErrNotFound if there is no such row, or the error of
// the loader. See [client.Client.Get] for shared loads and the other errors. Inside a loader, the row becomes a part of that
// loader's value, which is then loaded again when the row changes.
func (c *Cache[K, V]) Get(ctx context.Context, id K) (V, error) {
	if c.copies != nil && c.err == nil && hook.ScopeOf(ctx) == nil { // a loader must record its parts, and a copy has no record
		return c.getNear(ctx, id)
	}
	return c.getFromNode(ctx, id, nil)
}

// getFromNode is Get without a look at the copies. request is nil if it shall not make one either.
func (c *Cache[K, V]) getFromNode(ctx context.Context, id K, request *copyRequest[K]) (none V, err error) {
	key, err := c.key(id)
	if err != nil {
		return none, err
	}
	r := c.beginReading(ctx)
	defer r.release()
	r.Guess(key)
	if request != nil {
		r.Grant = &request.grant
	}
	v, err := c.client.Get(ctx, key, func(ctx context.Context, key string) (client.Value, error) {
		values, err := c.load(ctx, []string{key}, []K{id})
		return values[key], errorOf(err, key)
	}, r.options...)
	value, err := r.result(ctx, key, id, &v, err)
	granted := request != nil && !request.grant.End.IsZero() && v.Flags&reserved.FlagParts == 0 // writers of its parts would not wait for this copy
	if granted && (err == nil || err == ErrNotFound) {
		c.copies.keep(request, value, &v, err != nil)
	}
	return value, err
}

// GetMany returns the rows of many ids, and omits those that do not exist. With NewBatch, one call of the loader reads
// all rows that are not cached. After an error, the map still has the rows that could be read: a row that cannot be
// loaded does not affect the others.
func (c *Cache[K, V]) GetMany(ctx context.Context, ids []K) (map[K]V, error) {
	return c.getMany(ctx, ids, false)
}

// getMany with warm also caches the values of a kind that seldom hits.
func (c *Cache[K, V]) getMany(ctx context.Context, given []K, warm bool) (_ map[K]V, failure error) {
	found, ids, keys := make(map[K]V, len(given)), make([]K, 0, len(given)), make([]string, 0, len(given))
	for _, id := range given {
		if key, err := c.key(id); err == nil {
			ids, keys = append(ids, id), append(keys, key)
		} else {
			failure = cmp.Or(failure, err)
			compound.RecorderOf(ctx).Uncache()
		}
	}
	if len(keys) == 0 {
		return found, failure
	}
	r := c.beginReading(ctx)
	defer r.release()
	r.Sparing, r.decoded = r.Sparing && !warm, make(map[string]decoded[V], len(keys))
	results, _ := c.client.GetMulti(ctx, keys, func(ctx context.Context, missed []string) (map[string]client.Value, error) {
		return c.load(ctx, missed, idsOf(missed, keys, ids))
	}, r.options[1:]...)
	for i, key := range keys {
		result := results[key]
		if value, err := r.result(ctx, key, ids[i], &result.Value, result.Err); err == nil {
			found[ids[i]] = value
		} else if !errors.Is(err, ErrNotFound) {
			failure = cmp.Or(failure, err)
		}
	}
	return found, failure
}

// idsOf returns the ids of some of the keys.
func idsOf[K comparable](some, keys []string, ids []K) []K {
	byKey := make(map[string]K, len(keys))
	for i, key := range keys {
		byKey[key] = ids[i]
	}
	found := make([]K, len(some))
	for i, key := range some {
		found[i] = byKey[key]
	}
	return found
}

// reading is one call of Get or GetMany. It tells the client which hits this release can use.
type reading[K comparable, V any] struct {
	compound.Read
	c       *Cache[K, V]
	options []client.GetOption // the first is only for Get

	last    decoded[V]            // the hit of Get
	decoded map[string]decoded[V] // those of GetMany
}

func (c *Cache[K, V]) beginReading(ctx context.Context) *reading[K, V] {
	c.use.noteRead(c.keys.tenant)
	r, _ := c.readings.Get().(*reading[K, V])
	if r == nil {
		r = new(reading[K, V])
		r.options = []client.GetOption{client.WithRefresh(c.refresh()), client.WithKind(c.kind), hook.WithRead[client.GetOption](&r.Read.Read)}
		if c.stale > 0 {
			r.options = append(r.options, client.WithStale())
		}
	}
	r.c = c
	r.Begin(ctx, c.source, r)
	return r
}

func (r *reading[K, V]) release() {
	pool := r.c.readings
	*r = reading[K, V]{options: r.options}
	pool.Put(r)
}

// Check implements hook.Judge. The value of a later release stays, and all others that cannot be used are replaced.
func (r *reading[K, V]) Check(ctx context.Context, hits []*hook.Hit) {
	for _, h := range hits {
		if r.c.isAhead(h.Flags) {
			compound.Skip(h, client.MissFormat)
		}
	}
	r.CheckParts(ctx, hits)
	for _, h := range hits {
		if h.Cause == "" {
			r.decodeHit(ctx, h)
		} else if h.Part != "" && r.c.stale > 0 {
			_ = r.c.warn(warning.StaleParts, errors.New(h.Part+" has changed")) // the result is right, so even a strict client goes on
		}
	}
}

func (r *reading[K, V]) decodeHit(ctx context.Context, h *hook.Hit) {
	r.last = decodeWithin[V](ctx, &r.c.settings, client.Value{Flags: h.Flags, Data: h.Data, Cached: true})
	switch r.last.state {
	case current, missing:
		if r.decoded != nil {
			r.decoded[h.Key] = r.last
		}
	case undecided:
		compound.Skip(h, client.MissFormat)
	case otherType:
		_ = r.c.warn(warning.OtherType, errors.New(warning.WithoutID(h.Key))) // even a strict client must get through a deploy
		h.Rival = true
		fallthrough
	default:
		compound.Reject(h, client.MissFormat)
	}
}

// result turns what the client has returned for a key into the caller's value.
func (r *reading[K, V]) result(ctx context.Context, key string, id K, v *client.Value, err error) (none V, _ error) {
	d := decoded[V]{err: err}
	if err == nil {
		d = r.decodeResult(ctx, key, id, v)
	}
	if d.err != nil {
		compound.RecorderOf(ctx).Uncache()
		return none, d.err
	}
	r.End(ctx, key, v)
	if d.state == missing {
		return none, ErrNotFound
	}
	return d.value, nil
}

func (r *reading[K, V]) decodeResult(ctx context.Context, key string, id K, v *client.Value) decoded[V] {
	d, known := r.last, true
	if r.decoded != nil {
		d, known = r.decoded[key]
		delete(r.decoded, key) // another spelling of the id gets a value of its own
	}
	if known && compound.IsHit(v) {
		return d
	}
	if d = decodeWithin[V](ctx, &r.c.settings, *v); d.err == nil || d.state == undecided {
		return d
	}
	// The call has shared the load of another cache with the same name.
	values, err := r.c.load(hook.Enter(ctx), []string{key}, []K{id})
	if err = errorOf(err, key); err != nil {
		return decoded[V]{err: err}
	}
	*v = values[key]
	return decodeWithin[V](ctx, &r.c.settings, *v)
}
