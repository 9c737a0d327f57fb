package cache

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache/internal/typeinfo"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Cache has the values of one kind. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	client    *client.Client
	kind      string
	loadOne   func(ctx context.Context, id K) (V, error) // nil with loadBatch
	loadBatch func(ctx context.Context, ids []K) (map[K]V, error)
	tags      func(id K, value V) []string // nil: none
	keys      keys[K]
	normalize func(K) K // nil: ids count as they are given
	use       *kindUse
	checker   *partChecker
	database  *atomic.Value // the hook.Database of the last load with cached queries
	copies    *copies[K, V] // nil without Near
	settings
	get  []client.GetOption // of Get
	many []client.GetOption // of GetMany
	err  error              // what was wrong with the arguments of New
}

// New returns a cache of the values that load reads from the database, one at a time. Make load with sqlcache.Load or sqlfence.Load.
// kind is the prefix of their keys; no other type of value may use it. An id is a string, an integer, an array such as
// a UUID, a struct of these or of pointers to them, or a type with a method MarshalText.
//
// If the arguments are invalid, each call of the cache returns an error that wraps client.ErrInvalid.
func New[K comparable, V any](c *client.Client, kind string, load func(ctx context.Context, id K) (V, error), options ...Option) *Cache[K, V] {
	cache := newCache[K, V](c, kind, hook.IsMarked(load), options)
	cache.loadOne = load
	return cache
}

// NewBatch is New with a loader that reads many rows in one query. Use it if the program calls GetMany; sqlfence.Load
// makes such a loader too. load returns the rows by their ids, for example with ByID. An id that is not in the map is
// missing in the database.
func NewBatch[K comparable, V any](c *client.Client, kind string, load func(ctx context.Context, ids []K) (map[K]V, error), options ...Option) *Cache[K, V] {
	cache := newCache[K, V](c, kind, hook.IsMarked(load), options)
	cache.loadBatch = load
	return cache
}

func newCache[K comparable, V any](c *client.Client, kind string, marked bool, options []Option) *Cache[K, V] {
	cache := &Cache[K, V]{client: c, kind: kind, settings: defaults(), use: new(kindUse), database: new(atomic.Value)}
	cache.marked = marked
	for _, option := range options {
		option(&cache.settings)
	}
	var err error
	cache.keys, err = newKeys[K](kind)
	if cache.err = errors.Join(err, cache.check(), cache.setNormalize()); cache.err == nil && c != nil {
		cache.use = resolverOf(c).declare(cache.keys.kind, cache.normalize != nil)
		cache.checker = resolverOf(c).checker
		if cache.followed && !marked {
			hook.Of(c).RequireRule(cache.keys.kind)
		}
		cache.err = hook.Of(c).Warnings().Declare(kind, cache.version, typeinfo.Pointee(reflect.TypeFor[V]()))
	}
	cache.setFingerprint(reflect.TypeFor[V](), false)
	cache.setCopies()
	cache.many = []client.GetOption{client.WithKind(kind)}
	if cache.stale > 0 {
		cache.many = append(cache.many, client.WithStale())
	}
	cache.get = cache.many
	if before := cache.refresh(); before > 0 {
		cache.get = append([]client.GetOption{client.WithRefreshIf(before, func(v client.Value) bool {
			return !cache.isAhead(v)
		})}, cache.many...)
	}
	return cache
}

// ByID returns rows as a map by id, which is what the loader of NewBatch returns.
func ByID[K comparable, V any](rows []V, id func(row V) K) map[K]V {
	found := make(map[K]V, len(rows))
	for _, row := range rows {
		found[id(row)] = row
	}
	return found
}

// Tagged returns a copy of the cache that stores each value with tags. UpdateTag, InvalidateTag and Update with the
// option Tag invalidate all values with a tag, whatever their kind. A value with more than eight tags is not cached. A
// missing row has none. All instances of a program must use the same function.
func (c *Cache[K, V]) Tagged(tags func(id K, value V) []string) *Cache[K, V] {
	tagged := *c
	tagged.tags = tags
	tagged.setCopies() // it has another fingerprint
	c.use.tagged.Store(true)
	tagged.setFingerprint(reflect.TypeFor[V](), tags != nil)
	return &tagged
}

// Get returns a row, from the cache or the database. The error is ErrNotFound if there is no such row, or the error of
// the loader. See [client.Client.Get] for shared loads and the other errors. Inside a loader, the row becomes a part of that
// loader's value, which is then loaded again when the row changes.
func (c *Cache[K, V]) Get(ctx context.Context, id K) (V, error) {
	if c.copies != nil && c.err == nil && hook.ScopeOf(ctx) == nil { // a loader must record its parts, and a copy has no record
		return c.getNear(ctx, id)
	}
	return c.getFromNode(ctx, id, nil)
}

// getFromNode is Get without a look at the copies. ask is nil if it shall not make one either.
func (c *Cache[K, V]) getFromNode(ctx context.Context, id K, ask *copyRequest[K]) (none V, err error) {
	key, err := c.key(id)
	if err != nil {
		return none, err
	}
	c.use.noteRead(c.keys.tenant)
	options := c.get
	var expected guess
	if c.use.hasParts.Load() {
		expected = c.checker.guess(key)
	}
	if expected.check != nil {
		options = append(slices.Clip(options), hook.WithAlong[client.GetOption](&expected.check.Along))
	} else if ask != nil {
		options = append(slices.Clip(options), hook.WithGrant[client.GetOption](&ask.grant))
	}
	v, err := c.client.Get(ctx, key, func(ctx context.Context, key string) (client.Value, error) {
		values, err := c.load(ctx, []string{key}, []K{id})
		return values[key], errorOf(err, key)
	}, options...)
	if err != nil {
		recorderOf(ctx).fail(nil)
		return none, err
	}
	var checked verdicts
	if list := partsToCheck(&v); list != nil {
		raise(&c.use.hasParts)
		checked = c.checker.checkOne(ctx, key, list, expected)
	} else if expected.check != nil && v.Flags&reserved.FlagParts == 0 {
		c.checker.lists.Delete(key)
	}
	granted := ask != nil && !ask.grant.End.IsZero() && checked == nil // writers of its parts would not wait for this copy
	stored := v
	if granted && c.copies.clone == nil {
		stored.Data = bytes.Clone(v.Data) // a codec may change or return what it gets
	}
	value, is, err := c.accept(ctx, key, &v, checked)
	if granted && (is == current || is == missing) {
		c.copies.keep(ask, value, &stored, is)
	}
	switch is {
	case current:
		return value, nil
	case undecided:
		recorderOf(ctx).fail(nil)
		return none, err
	case missing:
		return none, ErrNotFound
	}
	return c.getUnusable(ctx, wanted[K]{key: key, id: id}, is, checked)
}

// Key returns the key of an id, for calls of package client. If the id is invalid, the key is empty, and those calls fail.
func (c *Cache[K, V]) Key(id K) string {
	key, _ := c.key(id) // an empty key is ErrInvalid everywhere
	return key
}

func (c *Cache[K, V]) key(id K) (string, error) {
	if c.err != nil {
		return "", c.err
	}
	return c.keys.key(c.normal(id))
}
