package server

import (
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
)

// report composes one of memcached's stats.
type report struct {
	srv *Server
	at  clock.Reading
	out []byte
}

func (h commandHost) AppendStats(dst []byte, name string, at clock.Reading) (_ []byte, err error) {
	r := report{h.srv, at, dst}
	switch name {
	case "":
		r.general()
	case "settings":
		r.settings()
	case "conns":
		r.conns()
	case "items":
		err = r.items()
	case "slabs":
		r.slabs()
	}
	return r.out, err
}

// general composes stats without an argument: memcached's names in its order, if they have
// the same meaning here, then this server's own.
func (r *report) general() {
	srv, g := r.srv, r.srv.readStats()
	r.stat("pid", int64(os.Getpid()))
	r.stat("uptime", int64(time.Duration(srv.clock.Now()-srv.started)/time.Second))
	r.stat("time", r.at.Unix)
	version, _, _ := strings.Cut(srv.versionLine(), " ") // exporters ignore a line of more than three words
	r.statText("version", version)
	r.stat("pointer_size", strconv.IntSize)
	if user, system, ok := cpuTimes(); ok {
		r.statText("rusage_user", seconds(user))
		r.statText("rusage_system", seconds(system))
	}
	r.stat("max_connections", int64(srv.cfg.MaxConns))
	r.stat("curr_connections", int64(srv.connections()))
	r.statCounts(&g.counts, totalConnections, rejectedConnections)
	r.stat("connection_structures", int64(srv.connections()))
	r.statCounts(&g.counts, cmdGet, cmdSet, cmdFlush, cmdTouch, cmdMeta,
		getHits, getMisses, getExpired, getFlushed, deleteMisses, deleteHits,
		incrMisses, incrHits, decrMisses, decrHits, casMisses, casHits, casBadval,
		touchHits, touchMisses, storeTooLarge)
	r.stat("store_no_memory", 0) // items are evicted instead
	r.statCounts(&g.counts, authCmds, authErrors, idleKicks, bytesRead, bytesWritten)
	r.stat("limit_maxbytes", srv.memory.Load())
	r.stat("accepting_conns", 1)            // connections are always accepted, so that those above the limit get a reply
	r.stat("listen_disabled_num", 0)        // for the same reason
	r.stat("time_in_listen_disabled_us", 0) // for the same reason
	r.stat("threads", int64(srv.threads()))
	r.statCounts(&g.counts, connYields)
	r.stat("hash_bytes", g.memory.Index)
	r.stat("malloc_fails", 0) // a failure would end the process
	r.statCounts(&g.counts, watcherSkipped, watcherSent)
	r.stat("log_watchers", int64(srv.watchers.Count()))
	r.stat("bytes", g.memory.Bytes)
	r.stat("curr_items", g.memory.Items)
	r.statCounts(&g.counts, totalItems, expiredUnfetched, evictedUnfetched, evictedActive, evictions, reclaimed)
	r.stat("lrutail_reflocked", 0) // reads do not lock items against eviction

	r.stat("memory_used", g.memory.Used)
	r.stat("lease_live", int64(g.leases.Leases))
	r.stat("lease_parked", int64(g.leases.Parked))
	for c := leaseHits; c < statCounterEnd; c++ {
		r.statCounts(&g.counts, c)
	}
	r.stat("intent_open", int64(g.leases.Intents))
	r.stat("doubt_keys", int64(g.leases.Doubts))

	var limit, used, rows int64
	if d := srv.diskStats(); d != nil && d.On {
		limit, used, rows = d.Size, d.Bytes, d.Rows
	}
	r.stat("disk_limit_bytes", limit)
	r.stat("disk_bytes", used)
	r.stat("disk_rows", rows)
}

func (r *report) stat(name string, n int64) {
	r.out = protocol.AppendStat(r.out, name, strconv.FormatInt(n, 10))
}

func (r *report) statText(name, value string) { r.out = protocol.AppendStat(r.out, name, value) }

func (r *report) statCounts(t *statCounts, names ...statCounter) {
	for _, c := range names {
		r.out = protocol.AppendStat(r.out, c.String(), strconv.FormatUint(t[c], 10))
	}
}

// seconds formats a time as memcached does: seconds with six decimals.
func seconds(d time.Duration) string {
	us := d.Microseconds()
	text := strconv.FormatInt(us%1e6+1e6, 10)
	return strconv.FormatInt(us/1e6, 10) + "." + text[1:]
}

// There are no slab classes. stats items and stats slabs show all items as class 1.

// items composes stats items. As in memcached, there is no class without items.
func (r *report) items() error {
	idle, err := r.srv.owner.Idle(r.at.Now)
	if err != nil {
		return err
	}
	g := r.srv.readStats()
	if g.memory.Items == 0 {
		return nil
	}
	item := func(name string, n uint64) {
		r.out = protocol.AppendStat(r.out, "items:1:"+name, strconv.FormatUint(n, 10))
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

// slabs composes stats slabs. The chunks of the class have the mean size of an item, so
// that the usual calculations are right: a used chunk is an item, and all chunks are the memory
// for records. As in memcached, mem_requested is in stats items only: exporters read both, and
// would report it twice.
func (r *report) slabs() {
	g := r.srv.readStats()
	m := &g.memory
	active := int64(0)
	if m.Items > 0 {
		active = 1
		slab := func(name string, n uint64) {
			r.out = protocol.AppendStat(r.out, "1:"+name, strconv.FormatUint(n, 10))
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
	r.stat("active_slabs", active)
	r.stat("total_malloced", m.Used)
}
