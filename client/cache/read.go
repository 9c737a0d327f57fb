package cache

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/distinct"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/throttle"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// Get returns a row, from the cache or the database. The error is ErrNotFound if there is no such row, or the error of
// the loader. See [client.Client.Get] for shared loads and the other errors. Inside a loader, the row becomes a part of that
// loader's value, which is then loaded again when the row changes.
func (c *Cache[K, V]) Get(ctx context.Context, id K) (V, error) {
	ctx = scope.Adopt(ctx)
	near := c.usesCopies(ctx)
	if near {
		if v := c.findCopy(ctx, id, time.Now()); v != nil {
			return c.valueOf(ctx, v)
		}
	}
	return c.getFromNode(ctx, id, near && c.wantsCopy(id))
}

func (c *Cache[K, V]) getFromNode(ctx context.Context, id K, wantsCopy bool) (none V, err error) {
	base.GrowStack()
	key, err := c.key(id)
	if err != nil {
		return none, err
	}
	r := c.beginReadingOne(ctx, key, id)
	defer r.release()
	if c.keys.Loss != nil {
		r.Alone = true
		if err := c.warn(warning.LostField, c.keys.Loss); err != nil {
			deps.RecorderOf(ctx).Uncache()
			return none, err
		}
	}
	if err := c.guardNullable(ctx, &r.Read); err != nil {
		return none, err
	}
	r.Refresh = c.refresh()
	r.WantsCopies = wantsCopy
	r.Class = throttle.Usual
	if c.copies != nil && !wantsCopy {
		r.Class = throttle.Rare
	}
	r.read(ctx)
	if err := r.result[0].Err; err != nil {
		return none, err
	}
	r.keepCopy(0)
	return r.decoded[0].result()
}

// GetMany returns the rows of many ids, and omits those that do not exist. With NewBatch, one call of the loader reads
// all rows that are not cached. After an error, the map still has the rows that could be read: a row that cannot be
// loaded does not affect the others.
//
// The rows are not from one snapshot, so one may show a commit that another still lacks.
//
// One call caches only as many missing rows as the nodes have room for leases: 64 in each shard at 1 GiB of --memory, and 20 at
// 128 MiB. So with 1,024 shards, about 50,000 or 15,000 rows fit. It returns the others too, and the next call loads them again.
func (c *Cache[K, V]) GetMany(ctx context.Context, ids []K) (map[K]V, error) {
	return c.getMany(scope.Adopt(ctx), ids, nil)
}

// getMany with warm also caches the values of a kind that seldom hits.
func (c *Cache[K, V]) getMany(ctx context.Context, given []K, warm *warming[K]) (_ map[K]V, failure error) {
	found, ids, keys := make(map[K]V, len(given)), make([]K, 0, len(given)), make([]string, 0, len(given))
	add := func(id K, value V, err error) {
		if err == nil {
			found[id] = value
		} else if !errors.Is(err, ErrNotFound) {
			failure = cmp.Or(failure, err)
		}
	}
	if c.keys.Loss != nil {
		for _, id := range given {
			value, err := c.Get(ctx, id)
			add(id, value, err)
		}
		return found, failure
	}
	near := c.usesCopies(ctx)
	var unwanted []string // the keys that get no copy
	began := time.Now()
	for _, id := range given {
		if near {
			if v := c.findCopy(ctx, id, began); v != nil {
				value, err := c.valueOf(ctx, v)
				add(id, value, err)
				continue
			}
		}
		if key, err := c.key(id); err == nil {
			ids, keys = append(ids, id), append(keys, key)
			if near && warm == nil && !c.wantsCopy(id) {
				unwanted = append(unwanted, key)
			}
		} else {
			failure = cmp.Or(failure, err)
			deps.RecorderOf(ctx).Uncache()
		}
	}
	if len(keys) == 0 {
		return found, failure
	}
	r := c.beginReading(ctx)
	defer r.release()
	places := r.setKeys(keys, ids)
	r.InCaller = true
	r.WantsCopies = near && len(unwanted) < len(keys)
	if warm != nil {
		r.Plan = admission.Fill
	} else {
		r.Class = throttle.Usual
	}
	if err := c.guardNullable(ctx, &r.Read); err != nil {
		return found, err
	}
	r.read(ctx)
	for _, key := range unwanted {
		delete(r.Copies, key)
	}
	for i, id := range ids {
		place := i
		if places != nil {
			place = places[i]
		}
		value, err := r.take(ctx, place)
		add(id, value, err)
		if warm != nil && near && r.Results[place].Value.Cached && r.Copies[keys[i]] == nil {
			warm.uncopied = append(warm.uncopied, id)
		}
	}
	return found, failure
}

// reading is one call of Get or GetMany, and its hook.Caller.
type reading[K comparable, V any] struct {
	hook.Read
	c        *Cache[K, V]
	ids      []K          // for each key
	decoded  []decoded[V] // likewise
	yielded  []int        // the places of the keys that another release has
	isReused bool         // its context will serve another request, so CheckFreshness cannot use it later

	// The memory of Get.
	key    [1]string
	id     [1]K
	result [1]base.Result
	value  [1]decoded[V]
}

func (c *Cache[K, V]) beginReading(ctx context.Context) *reading[K, V] {
	c.use.noteRead(c.keys.Tenant)
	r, _ := c.readings.Get().(*reading[K, V])
	if r == nil {
		r = new(reading[K, V])
	}
	r.c, r.Source, r.Caller, r.Stale = c, c.source, r, c.stale > 0
	r.Payoff, r.HasFixedLoader, r.AbandonsLoader = c.use.payoff, true, true
	r.isReused = ctx.Value(ginKey) != nil
	return r
}

// ginKey is gin.ContextKey. Only a context that is made from gin's own has a value for it, and gin gives that to the next request.
// The contexts of Fiber have no such key.
const ginKey = "_gin-gonic/gin/contextkey"

func (c *Cache[K, V]) beginReadingOne(ctx context.Context, key string, id K) *reading[K, V] {
	r := c.beginReading(ctx)
	r.Keys = append(r.key[:0], key)
	r.ids = append(r.id[:0], id)
	r.Results, r.decoded = r.result[:], r.value[:]
	return r
}

// setKeys sets the keys of a GetMany, without repetitions. If some repeat, it returns the place of each among Keys. The last id of a
// key counts.
func (r *reading[K, V]) setKeys(keys []string, ids []K) (places []int) {
	r.ids = ids
	r.Keys, places = distinct.Keys(keys)
	if places != nil {
		r.ids = make([]K, len(r.Keys))
		for i, place := range places {
			r.ids[place] = ids[i]
		}
	}
	r.Results, r.decoded = make([]base.Result, len(r.Keys)), make([]decoded[V], len(r.Keys))
	return places
}

func (r *reading[K, V]) release() {
	pool := r.c.readings
	*r = reading[K, V]{}
	pool.Put(r)
}

// Loader returns a function that does not use the reading, because it may outlive it.
func (r *reading[K, V]) Loader(later bool) base.Loader {
	if later && (r.InCaller || r.isReused) {
		return nil
	}
	c, idOf := r.c, idsByKey(r.Keys, r.ids)
	if !later && !r.InCaller { // the client gives it a goroutine, which it can abandon
		return func(ctx context.Context, keys []string) ([]base.Result, error) { return c.load(ctx, keys, idOf) }
	}
	return func(ctx context.Context, keys []string) ([]base.Result, error) {
		return interruptible(ctx, func() ([]base.Result, error) { return c.load(ctx, keys, idOf) })
	}
}

// idsByKey returns a function that finds the id of each of the keys. It keeps neither slice, and copies the ids.
func idsByKey[K comparable](keys []string, ids []K) func(key string) K {
	if len(keys) == 1 {
		id := retain.Value(ids[0])
		return func(string) K { return id }
	}
	byKey := make(map[string]K, len(keys))
	for i, key := range keys {
		byKey[key] = retain.Value(ids[i])
	}
	return func(key string) K { return byKey[key] }
}

func (r *reading[K, V]) Decode(ctx context.Context, place int, v base.Value) error {
	if r.c.dependencies != nil && v.IsHit() {
		if err := r.c.checkGenerations(retain.Value(r.ids[place]), &v); err != nil {
			return err
		}
	}
	var d decoded[V]
	if r.c.decodings != nil && v.IsHit() {
		d.value, d.missing, d.err = decodeWith(r.c.decodings, &r.c.settings, r.Keys[place], v)
	} else {
		d = decodeWithin[V](ctx, &r.c.settings, v)
	}
	switch {
	case d.err == errOtherType && v.IsHit():
		_ = r.c.warn(warning.OtherType, errors.New(warning.WithoutID(r.Keys[place]))) // even a strict client must get through a deploy
		return d.err
	case d.err != nil:
		return d.err
	default:
		r.decoded[place] = d
	}
	return nil
}

// take returns a result of GetMany. Another spelling of the same id gets a value of its own.
func (r *reading[K, V]) take(ctx context.Context, place int) (none V, _ error) {
	if err := r.Results[place].Err; err != nil {
		return none, err
	}
	d := &r.decoded[place]
	if d.isTaken {
		*d = decodeWithin[V](ctx, &r.c.settings, r.Results[place].Value)
	} else {
		r.keepCopy(place)
	}
	d.isTaken = true
	return d.result()
}
