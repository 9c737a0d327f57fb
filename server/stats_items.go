package server

import (
	"strconv"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
)

// There are no slab classes. stats items and stats slabs show all items as class 1.

// statsItems executes stats items. As in memcached, there is no class without items.
func (e *executor) statsItems() error {
	idle, err := e.owner.Idle(e.at.Now)
	if err != nil {
		return err
	}
	g := e.srv.readStats()
	if g.memory.Items == 0 {
		return nil
	}
	item := func(name string, n uint64) {
		e.out = protocol.AppendStat(e.out, "items:1:"+name, strconv.FormatUint(n, 10))
	}
	lastIdle := g.memory.EvictedIdle
	if g.counts[evictions] == 0 {
		lastIdle = 0 // the eviction was before the reset
	}
	item("number", uint64(g.memory.Items))
	item("age", uint64(idle/clock.Second))
	item("mem_requested", uint64(g.memory.Bytes))
	item("evicted", g.counts[evictions])
	item("evicted_nonzero", g.counts[evictedExpiring])
	item("evicted_time", uint64(lastIdle/clock.Second))
	item("outofmemory", 0) // items are evicted instead
	item("tailrepairs", 0)
	item("reclaimed", g.counts[reclaimed])
	item("expired_unfetched", g.counts[expiredUnfetched])
	item("evicted_unfetched", g.counts[evictedUnfetched])
	item("evicted_active", g.counts[evictedActive])
	return nil
}

// statsSlabs executes stats slabs. The chunks of the class have the mean size of an item, so
// that the usual calculations are right: a used chunk is an item, and all chunks are the memory
// for records. As in memcached, mem_requested is in stats items only: exporters read both, and
// would report it twice.
func (e *executor) statsSlabs() {
	g := e.srv.readStats()
	m := &g.memory
	active := int64(0)
	if m.Items > 0 {
		active = 1
		slab := func(name string, n uint64) {
			e.out = protocol.AppendStat(e.out, "1:"+name, strconv.FormatUint(n, 10))
		}
		chunk := max(1, uint64(m.Bytes)/uint64(m.Items))
		page := uint64(m.Page)
		free := uint64(max(0, m.Used-m.Index-m.Bytes)) / chunk
		used := uint64(m.Items)
		slab("chunk_size", chunk)
		slab("chunks_per_page", page/chunk)
		slab("total_pages", uint64(m.Used-m.Index)/page)
		slab("total_chunks", used+free)
		slab("used_chunks", used)
		slab("free_chunks", free)
		slab("free_chunks_end", 0) // always 0 in memcached, too
		slab("get_hits", g.counts[getHits])
		slab("cmd_set", g.counts[cmdSet])
		slab("delete_hits", g.counts[deleteHits])
		slab("incr_hits", g.counts[incrHits])
		slab("decr_hits", g.counts[decrHits])
		slab("cas_hits", g.counts[casHits])
		slab("cas_badval", g.counts[casBadval])
		slab("touch_hits", g.counts[touchHits])
	}
	e.stat("active_slabs", active)
	e.stat("total_malloced", m.Used)
}
