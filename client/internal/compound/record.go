package compound

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// maxParts limits the keys that a hit must check.
const maxParts = 1024

// Recorder notes the cached values that one call of a loader reads, which are the parts of its result. A nil recorder notes nothing.
type Recorder struct {
	Source *Source
	Client hook.Client
	outer  *Recorder // of the loader that has called this one, or nil

	mu     sync.Mutex
	parts  parts.List
	broken bool  // no hit could confirm the parts
	cause  error // why, if the program must change
	// nested has the keys of a batch, with the values that Gets inside its loader have loaded for them; see Loaded.
	nested map[string]*client.Value
	list   []byte // the parts as they are stored, once the loader has returned
}

type recorderKey struct{}

// RecorderOf returns nil unless the parts of the calling loader are recorded.
func RecorderOf(ctx context.Context) *Recorder {
	r, _ := ctx.Value(recorderKey{}).(*Recorder)
	return r
}

// WithoutRecorder returns the context for a loader whose parts do not count.
func WithoutRecorder(ctx context.Context) context.Context {
	return context.WithValue(ctx, recorderKey{}, nil)
}

// Record returns the context and the Recorder for a load of keys.
func (s *Source) Record(ctx context.Context, keys ...string) (context.Context, *Recorder) {
	r := &Recorder{Source: s, Client: s.checker.client, outer: RecorderOf(ctx)}
	if len(keys) > 1 {
		r.nested = make(map[string]*client.Value, len(keys))
		for _, key := range keys {
			r.nested[key] = nil
		}
	}
	return context.WithValue(ctx, recorderKey{}, r), r
}

// Uncache keeps the loader's result out of the cache.
func (r *Recorder) Uncache() { r.fail(nil) }

// AddMarker takes one that was just read.
func (r *Recorder) AddMarker(m *hook.Part) {
	r.Source.tracked.Store(true)
	r.addAll(parts.List{m.Key: parts.DigestOf(m.Flags, m.Data)})
}

// add notes a value that the loader has got. The loader also takes over that value's database, unless it has one of its own.
func (r *Recorder) add(s *Source, key string, v *client.Value) {
	if r == nil {
		return
	}
	if db, known := s.database.Load().(Database); known && r.Source.database.Load() == nil {
		r.Source.SetDatabase(db)
	}
	from := s.checker.client
	if !r.Client.SharesKeys(from) {
		r.fail(fmt.Errorf("its part %s belongs to another client", warning.WithoutID(key)))
		return
	}
	if v.Unshared != nil || v.TTL < 0 || !v.Cached && from.Uncacheable(key) {
		r.fail(nil)
		return
	}
	for batch := r; batch != nil && !IsHit(v) && batch.Client == from; batch = batch.outer {
		batch.offer(key, v)
	}
	list, _, _ := reserved.SplitParts(v.Flags, v.Data)
	all, _ := parts.Parse(list) // it was checked or just made
	all[key] = parts.DigestOf(v.Flags, v.Data)
	r.addAll(all)
}

func (r *Recorder) addAll(all parts.List) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.parts == nil {
		r.parts = make(parts.List)
	}
	for key, digest := range all {
		if key == reserved.AnnouncementKey {
			digest = r.Source.checker.newest(digest)
		}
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

// fail is Uncache with a cause for a warning.
func (r *Recorder) fail(cause error) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.broken, r.cause = true, cmp.Or(r.cause, cause)
	}
}

// Count returns the number of parts so far.
func (r *Recorder) Count() int {
	if r == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.parts)
}

func (r *Recorder) offer(key string, v *client.Value) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, wanted := r.nested[key]; wanted {
		r.nested[key] = &client.Value{Data: bytes.Clone(v.Data), Flags: v.Flags, TTL: v.TTL, Tags: v.Tags}
	}
}

// Loaded returns the value of a row that is also a part of its own batch, as a parent is of its child, or nil. It must be stored
// with the bytes that the other rows have recorded, or these would never be hits.
func (r *Recorder) Loaded(key string) *client.Value {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nested[key]
}

// Join adds the parts to the value of a key. The error is for a warning.
func (r *Recorder) Join(key string, v *client.Value) error {
	if r == nil || v.Unshared != nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken {
		v.TTL = -1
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
