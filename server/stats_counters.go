package server

import (
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// statCounter is a counter of stats that stats reset sets to zero.
type statCounter int

const (
	totalConnections statCounter = iota
	rejectedConnections
	cmdGet
	cmdSet
	cmdFlush
	cmdTouch
	cmdMeta
	getHits
	getMisses
	getExpired
	getFlushed
	deleteHits
	deleteMisses
	incrHits
	incrMisses
	decrHits
	decrMisses
	casHits
	casMisses
	casBadval
	touchHits
	touchMisses
	storeTooLarge
	authCmds
	authErrors
	idleKicks
	bytesRead
	bytesWritten
	connYields
	totalItems
	evictions
	reclaimed
	expiredUnfetched
	evictedUnfetched
	evictedActive
	evictedExpiring
	watcherSkipped
	watcherSent
	leaseHits
	leaseGranted
	leaseFilled
	leaseRefusedInvalidated
	leaseRefusedSuperseded
	leaseRefusedQuarantined
	leaseRefusedOwner
	leaseRefusedTag
	leaseRefusedUnknown
	leaseRefusedDoubt
	leaseDropped
	invalidated
	intentBegun
	intentRunOut
	diskHits
	diskWrites
	diskFaults
	valuesSent
	valueBytesSent
	valuesReceived
	statCounterEnd
)

// The names are memcached's for counters with the same meaning.
var statCounterNames = [statCounterEnd]string{
	totalConnections:        "total_connections",
	rejectedConnections:     "rejected_connections",
	cmdGet:                  "cmd_get",
	cmdSet:                  "cmd_set",
	cmdFlush:                "cmd_flush",
	cmdTouch:                "cmd_touch",
	cmdMeta:                 "cmd_meta",
	getHits:                 "get_hits",
	getMisses:               "get_misses",
	getExpired:              "get_expired",
	getFlushed:              "get_flushed",
	deleteHits:              "delete_hits",
	deleteMisses:            "delete_misses",
	incrHits:                "incr_hits",
	incrMisses:              "incr_misses",
	decrHits:                "decr_hits",
	decrMisses:              "decr_misses",
	casHits:                 "cas_hits",
	casMisses:               "cas_misses",
	casBadval:               "cas_badval",
	touchHits:               "touch_hits",
	touchMisses:             "touch_misses",
	storeTooLarge:           "store_too_large",
	authCmds:                "auth_cmds",
	authErrors:              "auth_errors",
	idleKicks:               "idle_kicks",
	bytesRead:               "bytes_read",
	bytesWritten:            "bytes_written",
	connYields:              "conn_yields",
	totalItems:              "total_items",
	evictions:               "evictions",
	reclaimed:               "reclaimed",
	expiredUnfetched:        "expired_unfetched",
	evictedUnfetched:        "evicted_unfetched",
	evictedActive:           "evicted_active",
	evictedExpiring:         "evicted_nonzero",
	watcherSkipped:          "log_watcher_skipped",
	watcherSent:             "log_watcher_sent",
	leaseHits:               "lease_hits",
	leaseGranted:            "lease_granted",
	leaseFilled:             "lease_filled",
	leaseRefusedInvalidated: "lease_refused_invalidated",
	leaseRefusedSuperseded:  "lease_refused_superseded",
	leaseRefusedQuarantined: "lease_refused_quarantined",
	leaseRefusedOwner:       "lease_refused_owner",
	leaseRefusedTag:         "lease_refused_tag",
	leaseRefusedUnknown:     "lease_refused_unknown",
	leaseRefusedDoubt:       "lease_refused_doubt",
	leaseDropped:            "lease_dropped",
	invalidated:             "lease_invalidated",
	intentBegun:             "intent_begun",
	intentRunOut:            "intent_run_out",
	diskHits:                "disk_hits",
	diskWrites:              "disk_writes",
	diskFaults:              "disk_faults",
	valuesSent:              "move_values_sent",
	valueBytesSent:          "move_bytes_sent",
	valuesReceived:          "move_values_received",
}

func (c statCounter) String() string { return statCounterNames[c] }

type statCounts [statCounterEnd]uint64

// serverStats has all values of stats. The counters begin at the last reset.
type serverStats struct {
	counts statCounts
	memory memory.Stats
	leases lease.Stats
}

// readStats reads all counters without stopping the server: one after the other, and with one
// shard locked at a time.
//
// The base is read first. If it were read last:
//
//	1 S reads get_hits: 10. 2 A hit: 11. 3 R resets: the base is 11. 4 S subtracts the base:
//	below zero.
//
// total_items is the difference of two counters, and may still be below its base.
func (s *Server) readStats() serverStats {
	base := s.statsBase.Load()
	g := serverStats{memory: s.cache.Stats(), leases: s.owner.Stats()}
	g.counts = s.statCounts(&g.memory, &g.leases)
	if base != nil {
		for i := range g.counts {
			g.counts[i] -= min(base[i], g.counts[i])
		}
	}
	return g
}

// resetStats sets all counters of stats to zero. The counters in /metrics continue, because
// they must never fall.
func (s *Server) resetStats() {
	s.resetting.Lock() // otherwise an older base could replace a newer one
	defer s.resetting.Unlock()
	mem, leases := s.cache.Stats(), s.owner.Stats()
	base := s.statCounts(&mem, &leases)
	s.statsBase.Store(&base)
	s.stats.Prefixes.Clear()
}

// statCounts computes memcached's counters from those of the server.
func (s *Server) statCounts(mem *memory.Stats, l *lease.Stats) (t statCounts) {
	c, conns := s.stats, s.transport.Counters
	sum := func(into statCounter, verbs []protocol.Verb, outcomes ...stats.Outcome) {
		for _, v := range verbs {
			t[into] += c.Of(v, outcomes...)
		}
	}
	gets := []protocol.Verb{protocol.VerbGet, protocol.VerbGets, protocol.VerbMG}
	sum(getHits, gets, stats.Hit)
	sum(getMisses, gets, stats.Miss, stats.Absent)
	t[cmdGet] = t[getHits] + t[getMisses]

	// gat counts as a touch, not as a get. So does mg with a new expiry, unless it misses.
	touches := []protocol.Verb{protocol.VerbTouch, protocol.VerbGat, protocol.VerbGats}
	sum(touchHits, touches, stats.Hit)
	sum(touchMisses, touches, stats.Miss)
	t[touchHits] += c.Of(protocol.VerbMG, stats.Touched)
	t[cmdTouch] = t[touchHits] + t[touchMisses]

	// All attempts count, unless the line was wrong or the data block too large.
	stores := []protocol.Verb{protocol.VerbSet, protocol.VerbAdd, protocol.VerbReplace,
		protocol.VerbAppend, protocol.VerbPrepend, protocol.VerbCAS, protocol.VerbMS}
	sum(cmdSet, stores, stats.Stored, stats.NotStored, stats.Miss, stats.Broken)
	sum(storeTooLarge, append(stores, protocol.VerbLS, protocol.VerbLeaseSet), stats.TooLarge)

	t[casHits] = c.Compared.Hits.Load()
	t[casMisses] = c.Compared.Misses.Load()
	t[casBadval] = c.Compared.Others.Load()

	t[deleteHits] = c.Of(protocol.VerbDelete, stats.Hit) + c.Of(protocol.VerbMD, stats.Hit)
	t[deleteMisses] = c.Of(protocol.VerbDelete, stats.Miss) + c.Of(protocol.VerbMD, stats.Miss, stats.NotStored)

	t[incrHits] = c.Of(protocol.VerbIncr, stats.Hit) + c.MetaIncr.Hits.Load()
	t[incrMisses] = c.Of(protocol.VerbIncr, stats.Miss) + c.MetaIncr.Misses.Load()
	t[decrHits] = c.Of(protocol.VerbDecr, stats.Hit) + c.MetaDecr.Hits.Load()
	t[decrMisses] = c.Of(protocol.VerbDecr, stats.Miss) + c.MetaDecr.Misses.Load()

	t[cmdFlush] = c.All(protocol.VerbFlushAll)
	t[cmdMeta] = c.Of(protocol.VerbME, stats.Hit, stats.Miss)

	t[totalConnections] = conns.Accepted.Load()
	t[rejectedConnections] = conns.Rejected.Load()
	t[connYields] = conns.Yields.Load()
	t[authCmds] = c.Logins.Load()
	t[authErrors] = c.FailedLogins.Load()
	t[idleKicks] = conns.Idle.Load()
	t[bytesRead] = conns.BytesRead.Load()
	t[bytesWritten] = conns.BytesWritten.Load()

	t[totalItems] = mem.Stored - min(c.InPlace.Load(), mem.Stored)
	t[getExpired] = mem.Expired
	t[evictions] = mem.Evictions
	t[reclaimed] = mem.Reclaimed
	t[expiredUnfetched] = mem.ExpiredUnfetched
	t[evictedUnfetched] = mem.EvictedUnfetched
	t[evictedActive] = mem.EvictedActive
	t[evictedExpiring] = mem.EvictedExpiring
	t[watcherSkipped] = s.watchers.Skipped.Load()
	t[watcherSent] = s.watchers.Sent.Load()
	t.addLeaseCounts(c, l)

	values := s.owner.Counts()
	t[valuesSent], t[valueBytesSent], t[valuesReceived] = values.Sent, values.SentBytes, values.Received
	if d := s.diskStats(); d != nil {
		t[diskHits], t[diskWrites], t[diskFaults] = values.DiskHits, d.Writes, d.Faults
	}
	return t
}

// addLeaseCounts adds the counters of leases and intents.
func (t *statCounts) addLeaseCounts(c *stats.Counters, l *lease.Stats) {
	t[getFlushed] = l.Flushed
	t[leaseHits] = c.Of(protocol.VerbLG, stats.Hit) + c.Of(protocol.VerbLeaseGet, stats.Hit) + c.Of(protocol.VerbLL, stats.Hit)
	t[leaseGranted] = l.Granted
	t[leaseFilled] = l.Filled
	t[leaseRefusedInvalidated] = l.RefusedInvalidated
	t[leaseRefusedSuperseded] = l.RefusedSuperseded
	t[leaseRefusedQuarantined] = l.RefusedQuarantine
	t[leaseRefusedOwner] = l.RefusedOtherEpoch
	t[leaseRefusedTag] = l.RefusedTag
	t[leaseRefusedUnknown] = l.RefusedUnknown
	t[leaseRefusedDoubt] = l.RefusedFenced
	t[leaseDropped] = l.Dropped
	t[invalidated] = l.Invalidated
	t[intentBegun] = l.IntentsBegun
	t[intentRunOut] = l.IntentsRunOut
}
