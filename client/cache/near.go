package cache

import (
	"bytes"
	"context"
	"hash/maphash"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/cache/internal/clone"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/shard"
)

// Near lets Get keep a copy of a value in this process for 50 ms at a time. A copy is never old, because every writer of its key
// waits until it is over, for up to 70 ms. Use it for keys that are read all the time and seldom written. Values with tags or parts
// get no copies. See client.Options.NearBytes.
func Near() Option { return func(s *settings) { s.near = true } }

// copies are those of a cache and its tenants.
type copies[K comparable, V any] struct {
	count   func(context.Context)
	shared  *local.Near
	flatIDs bool      // see clone.IsFlat
	clone   func(V) V // nil if each hit must decode the value
	byHash  sync.Map  // a *nearCopy[K, V] for the hash of each name. The map itself would hash a struct by reflection
}

// copyName is a tenant and an id, so that a hit need not make the key. If ids are not flat, it is the key and no id.
type copyName[K comparable] struct {
	text string
	id   K
}

var nameSeed = maphash.MakeSeed()

func (n copyName[K]) hash() uint64 { return maphash.Comparable(nameSeed, n) }

// nearCopy stays for a while after its end, so that its readers send one request to renew it, and not one each.
type nearCopy[K comparable, V any] struct {
	name       copyName[K]
	hash       uint64
	end        time.Time
	wallEnd    int64
	generation uint64

	missing bool
	value   V      // if it can be cloned
	flags   uint32 // otherwise these
	data    []byte

	size     int64
	timer    *time.Timer
	renewing atomic.Bool
	gone     chan struct{} // closed when it was replaced or dropped
}

// copyRequest is a read that asks for a copy.
type copyRequest[K comparable] struct {
	name       copyName[K]
	generation uint64
	grant      hook.Grant
}

// copyOverhead is the memory of a copy without its id and value: the struct, its timer and channel, and its place in the map.
const copyOverhead = 640

func (c *Cache[K, V]) setCopies() {
	if c.near && c.client != nil {
		of := hook.Of(c.client)
		c.copies = &copies[K, V]{count: of.CopyCounter(c.kind), shared: of.Near(), flatIDs: clone.IsFlat(reflect.TypeFor[K]())}
		if !c.codec.foreign || clone.IsFlat(reflect.TypeFor[V]()) {
			c.copies.clone = clone.For[V]()
		}
	}
}

func (c *Cache[K, V]) getNear(ctx context.Context, id K) (value V, err error) {
	all, name := c.copies, copyName[K]{c.keys.tenant, c.normal(id)}
	if !all.flatIDs {
		name = copyName[K]{text: c.Key(id)}
	}
	found, lasts := all.find(name)
	if found != nil && !lasts && found.renewing.Swap(true) {
		found.awaitRenewal(ctx)
		if found, lasts = all.find(name); !lasts {
			found = nil
		}
	}
	if !lasts {
		return c.askForCopy(ctx, id, name, found)
	}
	if err := ctx.Err(); err != nil {
		return value, err
	}
	all.count(ctx)
	switch {
	case found.missing:
		return value, ErrNotFound
	case all.clone != nil:
		return all.clone(found.value), nil
	}
	d := decodeWithin[V](ctx, &c.settings, base.Value{Flags: found.flags, Data: bytes.Clone(found.data)})
	return d.value, d.err
}

// askForCopy reads a value from its node. old is the copy that this renews, or nil.
func (c *Cache[K, V]) askForCopy(ctx context.Context, id K, name copyName[K], old *nearCopy[K, V]) (V, error) {
	all := c.copies
	if old == nil && all.shared.Free.Load() < copyOverhead { // a grant would only let writers wait
		return c.getFromNode(ctx, id, nil)
	}
	dropOld := func() { all.drop(old) }
	defer dropOld()
	return c.getFromNode(ctx, id, &copyRequest[K]{name: name, generation: all.shared.Generation.Load(), grant: hook.Grant{Refused: dropOld}})
}

// find returns a copy, or nil, and whether it lasts. It reads both clocks anew:
//
//	1: the machine sleeps, and its monotonic clock with it. 2: a writer is acknowledged. 3: the machine wakes.
func (s *copies[K, V]) find(name copyName[K]) (_ *nearCopy[K, V], lasts bool) {
	found, ok := s.byHash.Load(name.hash())
	if !ok || found.(*nearCopy[K, V]).name != name {
		return nil, false
	}
	c, now := found.(*nearCopy[K, V]), time.Now()
	return c, now.Before(c.end) && now.UnixNano() < c.wallEnd && c.generation == s.shared.Generation.Load()
}

// awaitRenewal waits at most until the copy's timer drops it, and leaves the caller time to read elsewhere.
func (c *nearCopy[K, V]) awaitRenewal(ctx context.Context) {
	var late <-chan time.Time
	if end, ok := ctx.Deadline(); ok {
		late = time.After(time.Until(end) / 4)
	}
	select {
	case <-c.gone:
	case <-late:
	case <-ctx.Done():
	}
}

// keep makes a copy of a value that was granted one, if the budget has room.
func (s *copies[K, V]) keep(ask *copyRequest[K], value V, stored *base.Value, missing bool) {
	end, name := ask.grant.End, ask.name
	c := &nearCopy[K, V]{name: name, hash: name.hash(), end: end, wallEnd: end.UnixNano(), generation: ask.generation, missing: missing, gone: make(chan struct{})}
	if s.clone != nil {
		c.value = s.clone(value) // the caller may change its own
	} else {
		c.flags, c.data = stored.Flags, bytes.Clone(stored.Data)
	}
	c.size = int64(copyOverhead + 2*clone.Size(name) + clone.Size(c.value) + cap(c.data))
	if !s.reserve(c.size) {
		if ask.grant.Refused(); !s.reserve(c.size) { // the copy that it renews has made room
			return
		}
	}
	c.timer = time.AfterFunc(time.Hour, func() { s.drop(c) })
	if old, ok := s.byHash.Swap(c.hash, c); ok {
		s.release(old.(*nearCopy[K, V]))
	}
	c.timer.Reset(time.Until(end) + shard.NearLength) // only now can it find the copy
}

func (s *copies[K, V]) reserve(size int64) bool {
	if s.shared.Free.Add(-size) < 0 {
		s.shared.Free.Add(size)
		return false
	}
	return true
}

func (s *copies[K, V]) drop(c *nearCopy[K, V]) {
	if c != nil && s.byHash.CompareAndDelete(c.hash, c) {
		s.release(c)
	}
}

func (s *copies[K, V]) release(c *nearCopy[K, V]) {
	c.timer.Stop()
	s.shared.Free.Add(c.size)
	close(c.gone)
}
