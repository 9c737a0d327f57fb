package cache

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/compound"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
)

func isMissing(err error) bool { return errors.Is(err, ErrNotFound) || errors.Is(err, sql.ErrNoRows) }

// errorOf returns what an error of load means for a key.
func errorOf(err error, key string) error {
	if some, ok := err.(client.LoadErrors); ok {
		return some[key]
	}
	return err
}

// row is what the database has for an id.
type row[V any] struct {
	value    V
	err      error // ErrNotFound if it is missing
	doubtful bool  // the loader broke a rule, so this result is not cached
	parts    *compound.Recorder
}

// load reads rows from the database, and returns them by key, as they are to be stored. A row that cannot be loaded or stored
// does not keep the others out. ctx is that of a client's loader.
func (c *Cache[K, V]) load(ctx context.Context, keys []string, ids []K) (map[string]client.Value, error) {
	return interruptible(ctx, func() (map[string]client.Value, error) {
		growStack()
		query := c.queryEach
		if c.loadBatch != nil {
			query = c.queryBatch
		}
		normal := make([]K, len(ids))
		for i, id := range ids {
			normal[i] = c.normal(id)
		}
		rows, err := query(c.withTenant(ctx), keys, normal)
		if err != nil {
			return nil, err
		}
		values, failed := make(map[string]client.Value, len(keys)), make(client.LoadErrors)
		for i, key := range keys {
			if values[key], err = c.stored(key, normal[i], &rows[i]); err != nil {
				failed[key] = err
			}
		}
		if len(failed) > 0 {
			return values, failed
		}
		return values, nil
	})
}

// record returns the context and the recorder for a loader of keys.
func (c *Cache[K, V]) record(ctx context.Context, keys ...string) (context.Context, *compound.Recorder) {
	if c.ignoreParts {
		return compound.WithoutRecorder(ctx), nil
	}
	return c.source.Record(ctx, keys...)
}

// queryEach calls the loader of New.
func (c *Cache[K, V]) queryEach(ctx context.Context, keys []string, ids []K) ([]row[V], error) {
	rows := make([]row[V], len(ids))
	for i, id := range ids {
		r := &rows[i]
		func() {
			defer recovered(&r.err)
			ctx, parts := c.record(ctx, keys[i])
			r.parts = parts
			r.value, r.err = c.loadOne(ctx, id)
		}()
		if r.err != nil && !isMissing(r.err) && ctx.Err() != nil {
			return nil, r.err
		}
	}
	return rows, nil
}

// queryBatch calls the loader of NewBatch.
func (c *Cache[K, V]) queryBatch(ctx context.Context, keys []string, ids []K) ([]row[V], error) {
	recording, parts := c.record(ctx, keys...)
	found, err := c.loadBatch(recording, slices.Clone(ids)) // it may sort them
	if err == nil && len(ids) > smallBatch && parts.Count() > 2*smallBatch {
		return c.querySmallBatches(ctx, keys, ids)
	}
	if err == nil {
		return c.match(ids, found, parts)
	}
	if !isMissing(err) {
		return nil, err
	}
	// The error does not say which row is missing, and rows that come with it may be unfinished.
	if err := c.warn(warning.BatchNoRows, fmt.Errorf("it was asked for %d ids", len(ids))); err != nil {
		return nil, err
	}
	rows := make([]row[V], len(ids))
	for i := range rows {
		rows[i].err = ErrNotFound
		if len(ids) > 1 {
			one, err := c.queryBatch(ctx, keys[i:i+1], ids[i:i+1])
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
			rows[i] = one[0]
		}
		rows[i].doubtful = true
	}
	return rows, nil
}

// smallBatch is the size of a batch with many parts. Each row has those of all, which takes space by the square of the size.
const smallBatch = 64

func (c *Cache[K, V]) querySmallBatches(ctx context.Context, keys []string, ids []K) (rows []row[V], _ error) {
	for some := range slices.Chunk(ids, smallBatch) {
		more, err := c.queryBatch(ctx, keys[len(rows):][:len(some)], some)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

// match finds the rows of ids in the result of a batch loader. It goes by their text, because equal ids differ for a map if
// they have pointers, as times do. A row under another spelling counts unless the asked one has a row too.
func (c *Cache[K, V]) match(ids []K, found map[K]V, parts *compound.Recorder) ([]row[V], error) {
	rows, texts, places := make([]row[V], len(ids)), make([]string, len(ids)), make(map[string][]int, len(ids))
	for i, id := range ids {
		rows[i], texts[i] = row[V]{err: ErrNotFound, parts: parts}, c.text(id)
		text := usual(texts[i])
		places[text] = append(places[text], i)
	}
	var unasked error
	for id, value := range found {
		text := c.text(id)
		asked := places[usual(text)]
		for _, i := range asked {
			if rows[i].err != nil || texts[i] == text {
				rows[i].value, rows[i].err = value, nil
			}
		}
		if asked == nil && unasked == nil {
			unasked = fmt.Errorf("it returned %d rows for %d ids", len(found), len(ids))
		}
	}
	if unasked == nil {
		return rows, nil
	}
	for i := range rows {
		rows[i].doubtful = rows[i].err != nil
	}
	return rows, c.warn(warning.UnaskedID, unasked)
}

// stored returns a row as it is to be stored, or with the mark that it must not be.
func (c *Cache[K, V]) stored(key string, id K, r *row[V]) (v client.Value, err error) {
	defer recovered(&err)
	switch {
	case c.keys.part != nil && c.Key(id) != key: // through a pointer
		return v, fmt.Errorf("%w: the id of %s was changed during its load", client.ErrInvalid, key)
	case r.parts.Loaded(key) != nil:
		return *r.parts.Loaded(key), nil
	case isMissing(r.err):
		v = client.Value{Flags: reserved.FlagMissing, TTL: lifetime(c.missing)}
	case r.err != nil:
		return v, r.err
	default:
		if v, err = c.encoded(key, r.value); err == nil && c.tags != nil {
			err = c.addTags(&v, c.tags(id, r.value))
		}
	}
	if r.doubtful {
		v.TTL = notCached
	}
	if cause := r.parts.Join(key, &v); cause != nil && err == nil {
		err = c.warn(warning.BadParts, cause)
	}
	return v, cmp.Or(err, c.checkSpelling(id))
}

// encoded returns the bytes of a value if they give it back, and otherwise the value itself. It checks every load, because a
// loss may depend on the row: most accounts are not blocked.
func (c *Cache[K, V]) encoded(key string, value V) (client.Value, error) {
	cause := warning.Unencodable
	v, err := encode(&c.settings, value)
	if v.TTL = lifetime(c.ttl); err == nil {
		cause, err = checkRoundTrip(&c.settings, value, v)
	}
	if err == nil {
		return v, nil
	}
	if errors.Is(err, ErrPanic) {
		return v, fmt.Errorf("%s: %w", key, err)
	}
	if cause != warning.ChangedType { // the program may rely on the decoded type
		v = client.Value{Unshared: &value}
	}
	return v, c.warn(cause, err)
}

func (c *Cache[K, V]) addTags(v *client.Value, tags []string) error {
	names := tagNames(tags, c.keys.tenant)
	slices.Sort(names)
	switch names = slices.Compact(names); {
	case len(names) > protocol.MaxTags:
		v.TTL = notCached
		return c.warn(warning.BadTags, fmt.Errorf("it has %d tags", len(names)))
	case slices.Contains(names, ""): // no write can name it
		v.TTL = notCached
		return c.warn(warning.BadTags, errors.New("it has an empty tag"))
	}
	v.Tags = names
	return nil
}

// warn returns an error only for a strict client.
func (c *Cache[K, V]) warn(cause *warning.Cause, detail error) error {
	return hook.Of(c.client).Warnings().Warn(cause, c.kind, detail)
}

// interruptible calls load, and returns when ctx ends, even if load does not. So a loader that hangs keeps neither its caller
// nor the lease. A panic becomes an error.
func interruptible[T any](ctx context.Context, load func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		r := result{err: fmt.Errorf("%w: the loader called runtime.Goexit", ErrPanic)}
		defer func() {
			if p := recover(); p != nil {
				r.err = panicked(p)
			}
			done <- r
		}()
		r.value, r.err = load()
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// growStack gives a new goroutine the stack that a database driver needs, while there are few frames to copy. Otherwise the runtime
// doubles it several times during each load.
//
//go:noinline
func growStack() {
	var frame [12 << 10]byte
	runtime.KeepAlive(&frame)
}
