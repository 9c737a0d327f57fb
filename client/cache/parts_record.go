package cache

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// maxParts limits the keys that a hit must check.
const maxParts = 1024

// recorder notes the cached values that one call of a loader reads, which are the parts of its result. A nil recorder notes nothing.
type recorder struct {
	client   hook.Client
	kind     string
	database *atomic.Value // of the cache
	outer    *recorder     // of the loader that has called this one, or nil

	mu     sync.Mutex
	parts  parts.List
	broken bool  // no hit could confirm the parts
	cause  error // why, if the program must change
	// nested has the keys of a batch, with the values that Gets inside its loader have loaded for them; see loaded.
	nested map[string]*client.Value
	list   []byte // the parts as they are stored, once the loader has returned
}

func recorderOf(ctx context.Context) *recorder {
	r, _ := ctx.Value(hook.RecorderKey{}).(*recorder)
	return r
}

// record returns the context and the recorder for a loader of keys.
func (c *Cache[K, V]) record(ctx context.Context, keys ...string) (context.Context, *recorder) {
	if c.ignoreParts {
		return context.WithValue(ctx, hook.RecorderKey{}, nil), nil
	}
	r := &recorder{client: hook.Of(c.client), kind: c.kind, database: c.database, outer: recorderOf(ctx)}
	if len(keys) > 1 {
		r.nested = make(map[string]*client.Value, len(keys))
		for _, key := range keys {
			r.nested[key] = nil
		}
	}
	return context.WithValue(ctx, hook.RecorderKey{}, r), r
}

func (r *recorder) Client() hook.Client { return r.client }
func (r *recorder) Kind() string        { return r.kind }
func (r *recorder) Uncache()            { r.fail(nil) }

func (r *recorder) SetDatabase(db hook.Database) {
	r.database.Store(db)
}

func (r *recorder) AddMarker(m *hook.Marker) {
	r.addAll(parts.List{m.Key: parts.DigestOf(m.Flags, m.Data)})
}

// inherit passes on the database of a cache that the loader has read, unless the loader has one of its own.
func (r *recorder) inherit(database *atomic.Value) {
	if db, known := database.Load().(hook.Database); known && r != nil {
		r.database.CompareAndSwap(nil, db)
	}
}

// lacksMarkers reports whether a hit in a cache of sqlcache was stored by another loader, so that nothing invalidates it.
func (s *settings) lacksMarkers(v *client.Value) bool {
	if !s.marked || !isHit(v) || s.isAhead(*v) {
		return false
	}
	list, _, _ := reserved.SplitParts(v.Flags, v.Data)
	_, has := parts.Find(list, reserved.AnnouncementKey)
	return !has
}

// isHit tells a value from the cache from one that was loaded after its reader had called.
func isHit(v *client.Value) bool { return v.Cached && v.TTL == 0 }

// add notes a value that the loader has got.
func (r *recorder) add(c *client.Client, key string, v *client.Value) {
	if r == nil {
		return
	}
	from := hook.Of(c)
	if !r.client.SharesKeys(from) {
		r.fail(fmt.Errorf("its part %s belongs to another client", warning.WithoutID(key)))
		return
	}
	if v.Unshared != nil || v.TTL < 0 || !v.Cached && from.Uncacheable(key) {
		r.fail(nil)
		return
	}
	for batch := r; batch != nil && !isHit(v) && batch.client == from; batch = batch.outer {
		batch.offer(key, v)
	}
	list, _, _ := reserved.SplitParts(v.Flags, v.Data)
	all, _ := parts.Parse(list) // it was checked or just made
	all[key] = parts.DigestOf(v.Flags, v.Data)
	r.addAll(all)
}

func (r *recorder) addAll(all parts.List) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.parts == nil {
		r.parts = make(parts.List)
	}
	for key, digest := range all {
		switch before, known := r.parts[key]; {
		case r.broken:
			return
		case known:
			r.broken = digest != before
		case len(r.parts) == maxParts:
			r.broken, r.cause = true, fmt.Errorf("its loader has read more than %d", maxParts)
		default:
			r.parts[key] = digest
		}
	}
}

// fail keeps the loader's result out of the cache.
func (r *recorder) fail(cause error) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.broken, r.cause = true, cmp.Or(r.cause, cause)
	}
}

func (r *recorder) Count() int {
	if r == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.parts)
}

func (r *recorder) offer(key string, v *client.Value) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, wanted := r.nested[key]; wanted {
		r.nested[key] = &client.Value{Data: bytes.Clone(v.Data), Flags: v.Flags, TTL: v.TTL, Tags: v.Tags}
	}
}

// loaded returns the value of a row that is also a part of its own batch, as a parent is of its child, or nil. It must be stored
// with the bytes that the other rows have recorded, or these would never be hits.
func (r *recorder) loaded(key string) *client.Value {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nested[key]
}

// join adds the parts to the value of a key. The error is for a warning.
func (r *recorder) join(key string, v *client.Value) error {
	if r == nil || v.Unshared != nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken {
		v.TTL = notCached
		return r.cause
	}
	if r.list == nil {
		r.list = r.parts.Bytes()
	}
	list := r.list
	if _, own := r.parts[key]; own { // a write of that key drops the value anyway
		others := maps.Clone(r.parts)
		delete(others, key)
		list = others.Bytes()
	}
	if len(list) > 0 {
		v.Flags, v.Data = reserved.JoinParts(list, v.Flags, v.Data)
	}
	return nil
}
