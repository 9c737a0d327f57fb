package deps

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// maxParts limits the keys that a hit must check.
const maxParts = 1024

// Recorder notes the cached values that one call of a loader reads, which are the parts of its result.
// Add and Uncache of a nil Recorder do nothing.
type Recorder struct {
	recording
	outer *Recorder // of the loader that has called this one, or nil
	page  *Recorder // gets all parts; see OnlyParts

	mu     sync.Mutex
	parts  parts.List
	broken bool  // no hit could confirm the parts
	cause  error // why, if the program must change
	// expiresAt is when the result stops being valid although no part changes, or zero.
	expiresAt time.Time
	// nested has the keys of a batch, with the values that Gets inside its loader have loaded for them; see complete.
	nested map[string]*base.Value
	first  map[string]parts.List // the further parts of each key; see ReadFirst
	list   []byte                // the parts as they are stored, once the loader has returned
}

type recorderKey struct{}

// RecorderOf returns the Recorder of the calling loader's parts, or nil if they are not recorded.
func RecorderOf(ctx context.Context) *Recorder {
	r, _ := ctx.Value(recorderKey{}).(*Recorder)
	return r
}

// WithoutRecorder returns the context for a loader whose reads are no parts.
func WithoutRecorder(ctx context.Context) context.Context {
	return context.WithValue(ctx, recorderKey{}, nil)
}

// OnlyParts returns a context whose reads add their parts to the present recorder. A read that gives no part has no effect on it.
func OnlyParts(ctx context.Context) context.Context {
	r := RecorderOf(ctx)
	return context.WithValue(ctx, recorderKey{}, &Recorder{recording: r.recording, page: r})
}

func newRecorder(l recording, outer *Recorder, keys []string) *Recorder {
	r := &Recorder{recording: l, outer: outer}
	if len(keys) > 1 {
		r.nested = make(map[string]*base.Value, len(keys))
		for _, key := range keys {
			r.nested[key] = nil
		}
	}
	return r
}

// KindName returns the name of the kind that is being loaded.
func (r *Recorder) KindName() string { return r.source.Name }

// UseDatabase names the database of the loader's queries, whose markers a checker reads. It returns false if the
// loader's own client cannot check those markers.
func (r *Recorder) UseDatabase(db Database, checker *Checker) bool {
	r.source.SetDatabase(db)
	return checker.SharesKeys(r.source.checker)
}

// Uncache keeps the loader's result out of the cache.
func (r *Recorder) Uncache() { r.fail(nil) }

// ExpireAt shortens the TTL of the loader's result, so that it is gone from the cache by t.
func (r *Recorder) ExpireAt(t time.Time) {
	r.source.hasDeadlines.Store(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.expiresAt.IsZero() || t.Before(r.expiresAt) {
		r.expiresAt = t
	}
}

// limitTTL applies ExpireAt to the TTL that the loader has chosen.
func (r *Recorder) limitTTL(ttl time.Duration) time.Duration {
	if r.expiresAt.IsZero() {
		return ttl
	}
	const fillTime = time.Second // the TTL starts only when the value reaches its node
	if left := (time.Until(r.expiresAt) - fillTime).Truncate(time.Second); left > 0 {
		return min(ttl, left)
	}
	return -1
}

// AddMarker records a marker that was just read as a part of the value.
func (r *Recorder) AddMarker(m *Part) {
	digest := parts.DigestOf(m.Flags, m.Data)
	r.source.checker.seen.Put(m.Key, seenPart{identity: m.Identity, digest: digest})
	r.addAll(parts.List{m.Key: digest})
}

// AddChecked adds the markers that the reader has just found, and returns the keys of the others.
func (r *Recorder) AddChecked(keys []string) (others []string) {
	found := make(parts.List)
	for _, key := range keys {
		if digest, ok := r.checked[key]; ok {
			found[key] = digest
		} else {
			others = append(others, key)
		}
	}
	r.addAll(found)
	return others
}

// ReadFirst records parts that count only for the keys that name them in partsOf. Call it before the loader's queries. It calls read
// for those that the reader has not just found.
func (r *Recorder) ReadFirst(ctx context.Context, partsOf map[string][]string, read func(context.Context, []string) error) error {
	all := slices.Concat(slices.Collect(maps.Values(partsOf))...)
	slices.Sort(all)
	found := make(parts.List)
	for some := range slices.Chunk(slices.Compact(all), maxParts) {
		aside := &Recorder{recording: r.recording}
		if err := read(context.WithValue(ctx, recorderKey{}, aside), aside.AddChecked(some)); err != nil {
			return err
		}
		if broken, cause := aside.Broken(); broken {
			r.fail(cause)
		}
		maps.Copy(found, aside.parts)
	}
	if r.first == nil {
		r.first = make(map[string]parts.List, len(partsOf))
	}
	for key, own := range partsOf {
		if r.first[key] == nil {
			r.first[key] = make(parts.List, len(own))
		}
		for _, part := range own {
			if _, known := r.first[key][part]; !known {
				r.first[key][part] = found[part]
			}
		}
		if len(r.first[key]) > maxParts {
			r.fail(fmt.Errorf("it has more than %d generations", maxParts))
		}
	}
	return nil
}

// Add notes a value that the loader has got. The loader also takes over that value's database, unless
// it has its own database.
func (r *Recorder) Add(s *Source, key string, v *base.Value) {
	if r == nil {
		return
	}
	if db, known := s.database.Load().(Database); known && r.source.database.Load() == nil {
		r.source.SetDatabase(db)
	}
	from := s.checker
	if !r.source.checker.SharesKeys(from) {
		r.fail(fmt.Errorf("its part %s belongs to another client", warning.WithoutID(key)))
		return
	}
	if v.Unshared != nil || v.TTL < 0 {
		r.fail(nil)
		return
	}
	for batch := r; batch != nil && !v.IsHit() && batch.source.checker == from; batch = batch.outer {
		batch.offer(key, v)
	}
	list, _, _ := reserved.SplitParts(v.Flags, v.Data)
	all, _ := parts.Parse(list) // it was checked or just made
	all[key] = parts.DigestOf(v.Flags, v.Data)
	if !v.IsHit() { // it has a new identity, so the next check fetches it at once
		from.seen.Delete(key)
	}
	r.addAll(all)
}

func (r *Recorder) addAll(all parts.List) {
	r = cmp.Or(r.page, r)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.parts == nil {
		r.parts = make(parts.List)
	}
	for key, digest := range all {
		if key == reserved.AnnouncementKey {
			digest = r.source.checker.newest(digest)
		}
		before, known := r.parts[key]
		switch {
		case r.broken:
			return
		case known:
			r.broken = digest != before
		case len(r.parts) == maxParts:
			r.broken = true
			r.cause = fmt.Errorf("its loader has read more than %d", maxParts)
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
		r.broken = true
		r.cause = cmp.Or(r.cause, cause)
	}
}

// Broken reports whether the result cannot be cached, with the cause if the program must change.
func (r *Recorder) Broken() (_ bool, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.broken, r.cause
}

// Digest stands for all parts so far. It is empty if the result cannot be cached.
func (r *Recorder) Digest() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken {
		return ""
	}
	digest := parts.DigestOf(0, r.parts.Bytes())
	return string(digest[:])
}

// Count returns the number of parts so far.
func (r *Recorder) Count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.parts)
}

func (r *Recorder) offer(key string, v *base.Value) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, wanted := r.nested[key]; wanted {
		r.nested[key] = &base.Value{Data: bytes.Clone(v.Data), Flags: v.Flags, TTL: v.TTL, Tags: v.Tags}
	}
}

// complete turns the loader's result for a key into what is stored.
func (r *Recorder) complete(key string, result *base.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.nested[key] != nil:
		// The row is also a part of its own batch, as a parent is of its child. It must be stored with the bytes
		// that the other rows have recorded, or those rows would never be hits.
		*result = base.Result{Value: *r.nested[key]}
	case result.Err != nil, result.Value.Unshared != nil:
	case !r.broken:
		r.join(key, &result.Value)
		result.Value.TTL = r.limitTTL(result.Value.TTL)
	case r.cause != nil:
		result.Err = r.source.checker.config.Warnings.Warn(warning.BadParts, r.source.Name, r.cause)
		fallthrough
	default:
		result.Value.TTL = -1
	}
}

// join stores the list of the recorded parts in the value of a key, so that a later hit can check them.
func (r *Recorder) join(key string, v *base.Value) {
	if r.list == nil && len(r.parts) > 0 {
		r.list = r.parts.Bytes()
		r.source.learnSessions(r.parts)
	}
	list := r.list
	if _, isOwnPart := r.parts[key]; isOwnPart || r.first[key] != nil {
		all := make(parts.List)
		maps.Copy(all, r.parts)
		maps.Copy(all, r.first[key]) // the earliest digest counts
		delete(all, key)             // a write of that key drops the value anyway
		list = all.Bytes()
	}
	if len(list) == 0 {
		return
	}
	v.Flags, v.Data = reserved.JoinParts(list, v.Flags, v.Data)
	if r.nested == nil { // for Check.Guess
		r.source.hasParts.Store(true)
		r.source.checker.lists.Put(key, parseList(list))
	}
}
