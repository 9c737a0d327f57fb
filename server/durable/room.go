package durable

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// The parts of a node's memory, in percent.
const (
	fullPercent    = 33 // from here on, an owner lets no value grow. The rest is for the shards of a lost node
	crowdedPercent = 55 // from here on, the owners of its backups do not either, and they send no new backups
	stepPercent    = 2  // of what the cached rows give up
)

// Room returns how much of a node's memory durable values may take.
func Room(memory int64) int64 { return memory / 100 * fullPercent }

// room counts the memory of all durable values on a node, backups included.
type room struct {
	used, reserved atomic.Int64
	forDisk        atomic.Int64 // the memory of the journal
	memory         func() int64
	grown          chan struct{}
	pages          pages
}

// taken is the memory that the cached rows must leave. The journal and the gaps in the pages count here, but take no room from the
// values.
func (r *room) taken() int64 { return r.used.Load() + r.pages.gaps.Load()*5/4 + r.forDisk.Load() }

func (r *room) percent(n int64) int64 { return r.memory() / 100 * n }

func (r *room) full() bool { return r.used.Load() >= Room(r.memory()) }

func (r *room) crowded() bool { return r.used.Load() >= r.percent(crowdedPercent) }

func (r *room) add(bytes int64) {
	r.used.Add(bytes)
	if r.taken() > r.reserved.Load() {
		signal(r.grown)
	}
}

func (s *Shard) lacksRoom() bool {
	return s.store.room.full() || slices.ContainsFunc(s.feeds, func(f *feed) bool { return f.awaited && f.link.crowded.Load() })
}

// shrinkEvery is long, because giving memory back takes a garbage collection.
const shrinkEvery = 5 * time.Second

// keepReserve takes memory from the cached rows as the values grow, and gives it back.
func (d *Store) keepReserve() {
	r, ticker := &d.room, time.NewTicker(shrinkEvery)
	defer ticker.Stop()
	for {
		select {
		case <-r.grown:
		case <-ticker.C:
		case <-d.stopped:
			return
		}
		taken, reserved, step := r.taken(), r.reserved.Load(), r.percent(stepPercent)
		wanted := taken + min(taken, step)
		if taken > reserved || wanted < reserved-min(step, reserved/2) {
			r.reserved.Store(wanted)
			d.Reserve(wanted)
		}
	}
}

// IsCrowded reports whether the values take far more than their Room, as they may after a start with less memory.
func (d *Store) IsCrowded() bool { return d.room.crowded() }

// Usage describes the durable values of a node.
type Usage struct {
	Declared   shard.Declaration
	Used, Room int64   // bytes, with the backups
	Owned      []Count // by prefix
}

// Count has some values, of which a few may have expired, and their memory.
type Count struct{ Values, Bytes int64 }

// Usage counts the durable values and their memory. It locks each shard in turn.
func (d *Store) Usage() Usage {
	declared := d.declared.Load()
	u := Usage{*declared, d.room.used.Load(), Room(d.Memory()), make([]Count, len(declared.Prefixes))}
	d.each(func(s *Shard) {
		if !s.owns || s.declared != declared {
			return
		}
		for i, in := range s.spaces {
			u.Owned[i].Values += int64(in.len())
			u.Owned[i].Bytes += in.bytes
		}
	})
	return u
}

// CountOutside counts the values within a declared prefix that none of the narrower ones covers. It also returns the shards that it
// has counted, which are those whose values this node owns at present.
func (d *Store) CountOutside(prefix string, narrower shard.Prefixes) (values int64, counted []shard.ID) {
	now := d.Clock()
	d.each(func(s *Shard) {
		if !s.owns || !s.Covers([]byte(prefix)) {
			return
		}
		counted = append(counted, s.number)
		for r := range s.spaceOf([]byte(prefix)).all() {
			if now < r.end() && !narrower.Cover(r.key()) {
				values++
			}
		}
	})
	return values, counted
}
