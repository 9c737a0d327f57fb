package server

import (
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// statsGeneral executes stats without an argument: memcached's names in its order, if they have
// the same meaning here, then this server's own. docs/reference/protocol-stats.md describes them.
func (e *executor) statsGeneral() {
	srv, g := e.srv, e.srv.readStats()
	e.stat("pid", int64(os.Getpid()))
	e.stat("uptime", int64(time.Duration(srv.clock.Now()-srv.started)/time.Second))
	e.stat("time", e.at.Unix)
	version, _, _ := strings.Cut(srv.versionLine(), " ") // exporters ignore a line of more than three words
	e.statText("version", version)
	e.stat("pointer_size", strconv.IntSize)
	if user, system, ok := cpuTimes(); ok {
		e.statText("rusage_user", seconds(user))
		e.statText("rusage_system", seconds(system))
	}
	e.stat("max_connections", int64(srv.cfg.MaxConns))
	e.stat("curr_connections", int64(srv.connections()))
	e.statCounts(&g.counts, totalConnections, rejectedConnections)
	e.stat("connection_structures", int64(srv.connections()))
	e.statCounts(&g.counts, cmdGet, cmdSet, cmdFlush, cmdTouch, cmdMeta,
		getHits, getMisses, getExpired, getFlushed, deleteMisses, deleteHits,
		incrMisses, incrHits, decrMisses, decrHits, casMisses, casHits, casBadval,
		touchHits, touchMisses, storeTooLarge)
	e.stat("store_no_memory", 0) // items are evicted instead
	e.statCounts(&g.counts, authCmds, authErrors, idleKicks, bytesRead, bytesWritten)
	e.stat("limit_maxbytes", srv.memory.Load())
	e.stat("accepting_conns", 1)            // connections are always accepted, so that those above the limit get a reply
	e.stat("listen_disabled_num", 0)        // for the same reason
	e.stat("time_in_listen_disabled_us", 0) // for the same reason
	e.stat("threads", int64(srv.threads()))
	e.statCounts(&g.counts, connYields)
	e.stat("hash_bytes", g.memory.Index)
	e.stat("malloc_fails", 0) // a failure would end the process
	e.statCounts(&g.counts, watcherSkipped, watcherSent)
	e.stat("log_watchers", int64(srv.watchers.Count()))
	e.stat("bytes", g.memory.Bytes)
	e.stat("curr_items", g.memory.Items)
	e.statCounts(&g.counts, totalItems, expiredUnfetched, evictedUnfetched, evictedActive, evictions, reclaimed)
	e.stat("lrutail_reflocked", 0) // reads do not lock items against eviction

	e.stat("memory_used", g.memory.Used)
	e.stat("lease_live", int64(g.leases.Leases))
	e.stat("lease_parked", int64(g.leases.Parked))
	for c := leaseHits; c < statCounterEnd; c++ {
		e.statCounts(&g.counts, c)
	}
	e.stat("intent_open", int64(g.leases.Intents))
	e.stat("doubt_keys", int64(g.leases.Doubts))

	var limit, used, rows int64
	if d := srv.diskStats(); d != nil && d.On {
		limit, used, rows = d.Size, d.Bytes, d.Rows
	}
	e.stat("disk_limit_bytes", limit)
	e.stat("disk_bytes", used)
	e.stat("disk_rows", rows)
}

func (e *executor) stat(name string, n int64) {
	e.out = protocol.AppendStat(e.out, name, strconv.FormatInt(n, 10))
}

func (e *executor) statText(name, value string) { e.out = protocol.AppendStat(e.out, name, value) }

func (e *executor) statCounts(t *statCounts, names ...statCounter) {
	for _, c := range names {
		e.out = protocol.AppendStat(e.out, c.String(), strconv.FormatUint(t[c], 10))
	}
}

// seconds formats a time as memcached does: seconds with six decimals.
func seconds(d time.Duration) string {
	us := d.Microseconds()
	text := strconv.FormatInt(us%1e6+1e6, 10)
	return strconv.FormatInt(us/1e6, 10) + "." + text[1:]
}
