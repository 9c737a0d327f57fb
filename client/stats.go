package client

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/payback"
	"github.com/leasecache/leasecache/client/internal/scope"
)

// Stats has the counters of a client since it was created.
type Stats struct {
	Hits          uint64            // reads with a value, or a negative entry, from the cache
	CopyHits      uint64            // the part of Hits that came from a copy in this process, with cache.Near or sqlcache.Connector
	NegativeHits  uint64            // the part of Hits that were negative entries
	StaleHits     uint64            // the part of Hits that were stale values, with WithStale
	Misses        uint64            // reads that got a lease and no value
	Refreshes     uint64            // hits that won the lease to refresh
	Waits         uint64            // reads that waited for another reader's load
	Throttled     uint64            // calls of Get and GetMany of a typed cache that waited for their turn, because the program was overloaded
	Bypasses      uint64            // reads from the database without a fill
	Shared        uint64            // reads that got the result of another call's load
	Loads         uint64            // calls of loaders
	LoadErrors    uint64            // the part of Loads that failed; ErrNotFound is no failure
	Fills         uint64            // accepted fills
	Refused       map[Reason]uint64 // rejected fills
	GivenBack     uint64            // released leases
	Fences        uint64            // acknowledged fences, one for each shard
	FenceErrors   uint64            // fences that failed or have an unknown outcome
	Invalidations uint64            // keys and tags whose invalidation was acknowledged
	Updates       uint64            // calls of write functions
	Committed     uint64            // the part of Updates that committed
	Aborted       uint64            // the part of Updates that rolled back
	FencedOff     uint64            // the part of Updates that the fence rejected
	Unknown       uint64            // the part of Updates with an unknown outcome; their intents stay open
	WithoutCache  uint64            // the part of Updates written without an intent, by AllowWithoutCache
	LeftStale     uint64            // keys of those updates that could not be invalidated after the write either; not after a rollback
	Unsettled     uint64            // intents whose end was not acknowledged
	Errors        uint64            // requests of the above without a reply, or with an error
	Dials         uint64            // attempts to connect
	DialErrors    uint64            // the part of Dials that failed
	Moved         uint64            // requests that a node directed to another node
	Maps          uint64            // shard maps received

	// FenceWait is the total time that loaders and write functions have waited in a fence, for a connection of its pool or for a
	// shared round trip. The pool's own statistics do not show the fence's queue. A wait counts when it has ended.
	FenceWait time.Duration
	// Warnings counts by cause how often a value was changed or not cached, such as "too large" or "no fence". The log has
	// the fix.
	// The cause "failover" counts how often the database of the Fencer may have lost commits, and "refused sign" the reads that
	// have bypassed a shard because it serves another history of that database.
	Warnings map[string]uint64
	// Kinds has the reads of each typed cache, and of each name given to WithKind. After 500 names, further ones count as "other".
	Kinds map[string]KindStats
	// Stores has the requests of each store, counter and lock of package store, by name, with the same limit.
	Stores map[string]StoreStats
	// Replicas has the loads of fences with replicas; see sqlfence.Fence.UseReplicas.
	Replicas ReplicaStats
	// Connector has the sums for all users of sqlcache.Connector.
	Connector ConnectorStats
}

// ConnectorStats says whether the connector has made the program faster, which it has if Avoided exceeds the other times
// together. They are the callers' times, with the network.
type ConnectorStats struct {
	Avoided   time.Duration // what the statements of the hits would have taken, estimated from their faster runs
	HitTime   time.Duration // what the hits took
	MissTime  time.Duration // what misses and new connections took beyond the bare driver's time
	WriteWait time.Duration // what writes waited for their barriers
	Spared    uint64        // statements that the database did not get
	Added     uint64        // probes, barriers and checks of sessions that it got instead; without derivations
}

type counters struct {
	hits, negativeHits, staleHits, misses, refreshes, waits, bypasses atomic.Uint64
	loads, loadErrors, fills, givenBack                               atomic.Uint64
	invalidations, updates, committed, aborted, fencedOff, unknown    atomic.Uint64
	unsettled, errors                                                 atomic.Uint64
	withoutCache, leftStale, shared, throttled                        atomic.Uint64

	refused   [256]atomic.Uint64 // by Reason
	kinds     kindTable
	places    scope.Places
	fenceWait scope.WaitTime
	payback   payback.Ledger
}

// stripedCounter is for an event that costs less than a counter which all processors share.
type stripedCounter [32]struct {
	atomic.Uint64
	_ [56]byte
}

var (
	lastStripe atomic.Uint32
	stripes    = sync.Pool{New: func() any { return uint8(lastStripe.Add(1)) }} // so that a processor keeps to one
)

func (c *stripedCounter) add() {
	stripe := stripes.Get()
	c[int(stripe.(uint8))%len(c)].Add(1)
	stripes.Put(stripe)
}

func (c *stripedCounter) sum() (n uint64) {
	for i := range c {
		n += c[i].Load()
	}
	return n
}

// Stats returns the counters. They are read one by one, so sums may differ by what
// happens meanwhile.
func (c *Client) Stats() Stats {
	n, routed := &c.stats, c.router.Status()
	kinds, copyHits := n.kinds.stats()
	s := Stats{
		Connector: ConnectorStats(n.payback.Totals()),
		Hits:      n.hits.Load() + copyHits, CopyHits: copyHits, NegativeHits: n.negativeHits.Load(), StaleHits: n.staleHits.Load(),
		Misses: n.misses.Load(), Refreshes: n.refreshes.Load(), Waits: n.waits.Load(), Bypasses: n.bypasses.Load(),
		Shared: n.shared.Load(), Throttled: n.throttled.Load(), FenceWait: n.fenceWait.Total(),
		Loads: n.loads.Load(), LoadErrors: n.loadErrors.Load(), Fills: n.fills.Load(), GivenBack: n.givenBack.Load(),
		Fences: c.fences.Raised.Load(), FenceErrors: c.fences.Failed.Load(), Invalidations: n.invalidations.Load(),
		Updates: n.updates.Load(), Committed: n.committed.Load(), Aborted: n.aborted.Load(), FencedOff: n.fencedOff.Load(),
		Unknown: n.unknown.Load(), Unsettled: n.unsettled.Load(), Errors: n.errors.Load(),
		Dials: routed.Dials, DialErrors: routed.DialErrors,
		WithoutCache: n.withoutCache.Load(), LeftStale: n.leftStale.Load(),
		Moved: routed.Moved, Maps: routed.Maps,
		Refused: make(map[Reason]uint64), Warnings: c.warnings.Counts(), Kinds: kinds, Stores: c.storeStats(),
		Replicas: replicaStats(&n.places),
	}
	for r := range n.refused {
		if v := n.refused[r].Load(); v > 0 {
			s.Refused[Reason(r)] = v
		}
	}
	return s
}

// StoreStats has the requests of one store, counter or lock of package store. A call may send several.
type StoreStats struct {
	Hits      uint64 // reads with a value
	Misses    uint64 // reads without one
	Writes    uint64 // changes that were acknowledged
	Conflicts uint64 // changes that were not made, because the key had another value than expected
	Errors    uint64 // requests that failed
	Unknown   uint64 // changes with an unknown outcome
}

// storeStats returns a nil map if there is no store.
func (c *Client) storeStats() map[string]StoreStats {
	if !c.plain.InUse.Load() {
		return nil
	}
	all := make(map[string]StoreStats)
	for name, counts := range c.plain.Counts() {
		all[name] = StoreStats(counts)
	}
	return all
}

// ReplicaStats counts where the loads of a fence with replicas have run. Each field after OnReplica is one reason for which a load
// ran on the primary.
type ReplicaStats struct {
	OnReplica uint64
	NoLease   uint64 // the load had no lease, or had lost it, as happens while its key is written
	Lagging   uint64 // the replica did not reach the primary's position in time
	Failed    uint64 // the replica was unreachable, hung, or failed a statement
	Unproven  uint64 // the server could not prove that it follows the primary; the log says why
}

func replicaStats(n *scope.Places) ReplicaStats {
	return ReplicaStats{
		OnReplica: n[scope.OnReplica].Load(), NoLease: n[scope.NoLease].Load(), Lagging: n[scope.Lagging].Load(),
		Failed: n[scope.Failed].Load(), Unproven: n[scope.Unproven].Load(),
	}
}
