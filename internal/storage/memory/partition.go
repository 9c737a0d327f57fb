package memory

import (
	"encoding/binary"
	"errors"
	"sync/atomic"
)

// Partition is one independent part of a Cache. The caller serializes all
// calls on it. In every method hash is Options.Hash of the key.
//
// Time only moves forward: a partition uses the latest now of all calls, so an item that
// has expired for one caller has expired for all.
type Partition struct {
	mem   []byte
	index index
	homes homes
	seg   segments

	versions versions
	split    split
	reaper   reaper

	now     int64
	maxItem int

	items     int
	live      int // bytes in live records, padding included
	stored    uint64
	expired   uint64
	reclaimed uint64
	cleaned   uint64
	moved     uint64
	evictions uint64
	evicted   evicted

	expiredUnfetched uint64

	onEvict atomic.Pointer[func(key []byte, it Item)]
	demote  func(key []byte, it Item)

	hashOf func(key []byte) uint64 // Options.Hash; tests replace it to make collisions
	out    *published

	pager    *pager
	pool     *pool
	ofTables int // bytes of the share that are for the index and the traces
	weight   int
	asked    bool // for more memory, since the last Balance

	ghosts ghosts
}

func (p *Partition) init(mem, slots, ghosts []byte, l layout, o Options, pool *pool, out *published) error {
	p.mem = mem
	p.maxItem = o.MaxItem
	p.hashOf = o.Hash
	p.out = out
	p.pager = o.pager
	p.pool = pool
	p.seg.init(l.segment)
	p.index.init(mem, slots, l.segments*l.segment)
	p.homes.init(&p.index)
	p.ghosts.space = ghosts
	p.ofTables = p.tableBytes()
	p.SetWeight(1)
	pool.free.Add(-int64(p.share()))
	if err := errors.Join(p.extend(l.segments), p.pager.commit(slots[:p.index.bytes()])); err != nil {
		return err
	}
	p.publish()
	return nil
}

// Get returns the item of a key and marks it as used, for eviction and in its header.
// Fetched and Accessed are as they were before this call. An expired item is absent, and
// Get frees it.
func (p *Partition) Get(hash uint64, key []byte, now int64) (Item, bool) {
	at, ok := p.lookup(hash, key, now)
	if !ok {
		p.noteMiss(hash)
		return Item{}, false
	}
	r := record(p.mem[at:])
	it := p.item(r)
	r.touch(p.now)
	return it, true
}

// GetPlain is Get for an item with a version of at least since, and without tags, StaleUntil or NotPlain. It leaves all others
// alone, and reads no more of the header than it must.
func (p *Partition) GetPlain(hash uint64, key []byte, now int64, since uint64) (value []byte, flags uint32, ok bool) {
	p.now = max(p.now, now)
	_, at, ok := p.index.find(p.index.part(hash), key)
	if !ok {
		return nil, 0, false
	}
	r := record(p.mem[at:])
	if r[0]&(hasTags|hasStale) != 0 || r[offMarks]&(NotPlain<<itemBits) != 0 || r[0]&hasExpires != 0 && r.expired(p.now) || p.versions.of(r) < since {
		return nil, 0, false
	}
	if r[0]&hasFlags != 0 {
		flags = binary.LittleEndian.Uint32(r[r.field(hasFlags):])
	}
	r.touch(p.now)
	return r[r.headerLen()+len(key):][:r.valueLen()], flags, true
}

// Peek is Get, but does not mark the item as used.
func (p *Partition) Peek(hash uint64, key []byte, now int64) (Item, bool) {
	at, ok := p.lookup(hash, key, now)
	if !ok {
		return Item{}, false
	}
	return p.item(p.mem[at:]), true
}

// Has reports whether a key has an item, which may have expired.
func (p *Partition) Has(hash uint64, key []byte) bool {
	_, _, ok := p.index.find(p.index.part(hash), key)
	return ok
}

func (p *Partition) lookup(hash uint64, key []byte, now int64) (at int, ok bool) {
	p.now = max(p.now, now)
	part := p.index.part(hash)
	slot, at, ok := p.index.find(part, key)
	if !ok {
		return 0, false
	}
	if record(p.mem[at:]).expired(p.now) {
		p.expired++
		p.drop(part, slot, at)
		p.publish()
		return 0, false
	}
	return at, true
}

// Put stores an item, replacing that of the key. It.Stored is the now-time of the call.
// Tags and Value must not alias the store. After an error, which is ErrTooLarge, the key
// is absent.
func (p *Partition) Put(hash uint64, key []byte, it Item) error {
	return p.put(hash, key, &it, it.Stored, arrival{use: probation})
}

// Restore is Put for an item that was stored before now, here or elsewhere. A hot one skips probation. Restore
// works harder than Put to make room without evicting.
func (p *Partition) Restore(hash uint64, key []byte, it Item, now int64, hot bool) error {
	it.Stored, it.Accessed = min(it.Stored, now), min(it.Accessed, now)
	if hot {
		return p.put(hash, key, &it, now, arrival{use: proven, chances: 1, thrifty: true})
	}
	return p.put(hash, key, &it, now, arrival{use: probation, thrifty: true})
}

// arrival says how the item of a new key is stored.
type arrival struct {
	use     use
	chances uint8
	thrifty bool // see effort
}

func (p *Partition) put(hash uint64, key []byte, it *Item, now int64, how arrival) error {
	u, chances := how.use, how.chances
	p.now = max(p.now, now)
	defer p.publish()
	part := p.index.part(hash)
	traces := p.ghosts.look(hash)
	slot, at, found := p.index.find(part, key)
	if len(key) > MaxKey || len(it.Tags) > MaxTags || len(it.Value) > p.maxItem {
		if found {
			p.drop(part, slot, at)
		}
		return ErrTooLarge
	}
	fields, prefix := p.fieldsOf(it)
	size := sizeOf(key, it, fields)
	if found {
		r := record(p.mem[at:])
		if r.expired(p.now) {
			p.expired++
		}
		if room := r.room(); fits(size, room) {
			// The record keeps its place in the order of eviction. An overwrite is a use,
			// so it gets a chance to move to a younger segment.
			p.versions.release(r)
			r.write(key, it, fields, prefix, room, max(r.use(), 1))
			p.seg.all[p.seg.of(at)].extendExpiry(it.removable())
			p.stored++
			return nil
		}
		u, chances = p.seg.all[p.seg.of(at)].use, max(r.use(), 1)
		p.drop(part, slot, at)
	} else if p.ghosts.recall(hash, traces) {
		u = proven
	}
	p.reap(size)
	p.resizeIndex()
	to := p.append(p.room(u, size, how.thrifty), size, it.removable())
	record(p.mem[to:]).write(key, it, fields, prefix, size, chances)
	p.addEntry(part, to)
	p.items++
	p.stored++
	return nil
}

// Update changes the header of a key's item. Version, CAS, Flags, StaleUntil, Fetched,
// Bits and Expires are taken from it; value, tags, Stored and Accessed stay. It returns
// false, and changes nothing, if the key is absent. An item without CAS, Flags or time
// may have to move to get one, and making room may evict it: then it is absent, too.
func (p *Partition) Update(hash uint64, key []byte, it Item) bool {
	defer p.publish()
	part := p.index.part(hash)
	at, ok := p.lookup(hash, key, p.now)
	if !ok {
		return false
	}
	r := record(p.mem[at:])
	it.Tags, it.Value = nil, nil
	fields, prefix := p.fieldsOf(&it)
	if r[0]&hasVersion != 0 {
		p.versions.drop(fields, prefix)
	}
	fields |= r[0] & hasOptional
	if size := r.size() - r.headerLen() + fixedHeader + int(optionalLen[fields]); size > r.room() {
		return p.widen(part, key, &it, fields, prefix, size)
	}
	p.versions.release(r)
	r.widen(r, r.room(), fields, &it, prefix)
	p.seg.all[p.seg.of(at)].extendExpiry(it.removable())
	return true
}

// widen is Update for a record that needs another place, of size bytes.
func (p *Partition) widen(part uint64, key []byte, it *Item, fields, prefix uint8, size int) bool {
	_, at, _ := p.index.find(part, key)
	i := p.room(p.seg.all[p.seg.of(at)].use, size, false)
	slot, at, ok := p.index.find(part, key)
	if !ok {
		p.seg.freeIfEmpty(i)
		p.versions.drop(fields, prefix)
		return false
	}
	r := record(p.mem[at:])
	to := p.append(i, size, it.removable())
	r.widen(record(p.mem[to:]), size, fields, it, prefix)
	p.index.store(slot, p.index.entry(part, to))
	p.items++
	p.markDead(at)
	return true
}

// fieldsOf returns which optional fields an item needs, and where the high half of its
// version is. It counts one more record with that half.
func (p *Partition) fieldsOf(it *Item) (fields, prefix uint8) {
	prefix, ok := p.versions.take(it.Version)
	if !ok {
		return fieldsOf(it) | hasVersion, 0
	}
	return fieldsOf(it), prefix
}

// Delete removes a key and reports whether it had an item.
func (p *Partition) Delete(hash uint64, key []byte) bool {
	part := p.index.part(hash)
	slot, at, ok := p.index.find(part, key)
	if !ok {
		return false
	}
	alive := !record(p.mem[at:]).expired(p.now)
	if !alive {
		p.expired++
	}
	p.drop(part, slot, at)
	p.publish()
	return alive
}

// Each calls f for every item that has not expired, in no order, until f returns false.
// f must not call the partition. Key, Tags and Value alias the store.
func (p *Partition) Each(now int64, f func(key []byte, it Item) bool) {
	p.now = max(p.now, now)
	for i := range p.seg.all[:p.seg.fresh] {
		if p.seg.all[i].use.holdsRecords() && !p.eachRecord(i, func(_ int, r record) bool {
			return r[0]&isDead != 0 || r.staged() || r.expired(p.now) || f(r.key(), p.item(r))
		}) {
			return
		}
	}
}

// drop removes a record from the index and its segment.
func (p *Partition) drop(part uint64, slot, at int) {
	p.index.remove(slot, part)
	p.markDead(at)
}

// markDead marks a record as dead, after its entry was removed from the index.
func (p *Partition) markDead(at int) {
	r := record(p.mem[at:])
	room := r.room()
	p.versions.release(r)
	r[0] |= isDead
	p.items--
	p.live -= room
	p.seg.release(at, room)
}

// append reserves size bytes in segment i, which has room for them, and returns their location.
func (p *Partition) append(i, size int, expires int64) int {
	to := p.seg.append(i, size, expires)
	p.live += size
	p.seg.prefer(i)
	return to
}
