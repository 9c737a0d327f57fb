package admin

import (
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// sample is what a node has counted since its start, so the zero value is the sample of the start.
type sample struct {
	at     time.Duration // uptime
	totals api.Activity  // events, not rates

	commands, loads, stalls api.Histogram
	peers                   map[string]api.Peer

	parked, intents, doubts, memory int64 // at that moment
}

// sample runs every second, so unlike signals it makes no list of the shards.
func (s *Server) sample() sample {
	n, times := s.srv.Snapshot(), s.srv.Latencies()
	reads := allReads(&n)
	bypasses := reads.Quarantined + reads.InDoubt + reads.Unproven + reads.RefusedSign
	out := sample{
		at: n.Uptime, loads: times.Load, stalls: times.Stalls, peers: times.Peers,
		parked: int64(n.Leases.Parked), intents: int64(n.Leases.Intents), doubts: int64(n.Leases.Doubts), memory: n.MemoryLimit,
		totals: api.Activity{
			Shed:           float64(n.Shed),
			Hits:           float64(reads.Hits + reads.Stale - int64(n.Unusable)),
			Misses:         float64(reads.Misses + bypasses),
			Bypasses:       float64(bypasses),
			Copies:         float64(n.Copies),
			CopyHits:       float64(n.CopyHits),
			Stores:         float64(n.Memory.Stored),
			LateFills:      float64(n.Leases.RefusedSuperseded + n.Leases.RefusedUnknown),
			Invalidations:  float64(n.Leases.Invalidated + n.Leases.IntentsBegun),
			Flushes:        float64(n.Flushes),
			PrefixMerges:   float64(n.Leases.PrefixMerges),
			Evictions:      float64(n.Memory.Evictions),
			Expiries:       float64(n.Memory.Expired + n.Memory.Reclaimed),
			ExpiredIntents: float64(n.Leases.IntentsRunOut),
			RefusedIntents: float64(n.Unavailable["intents_full"]),
			OutOfMemory:    float64(n.Leases.Dropped + n.Crowded),
			RefusedConns:   float64(n.Rejected + n.RejectedByAddress),
			BinaryConns:    float64(n.Foreign["binary"]),
			FailedLogins:   float64(n.BadLogins + s.failedLogins.Load()),
			Denied:         float64(s.srv.Users().Audit.Refusals()),
			FailedTLS:      float64(n.HandshakeFailures + n.PlaintextRejected),

			MisdirectedCopies: float64(n.Misdirected),
			RefusedHolders:    float64(n.Holders.Refused),

			ForgottenStores:  float64(n.Forgotten["store"]),
			ForgottenDeletes: float64(n.Forgotten["delete"] + n.Forgotten["tag_or_flush"]),
		},
	}
	for _, c := range n.Commands {
		if c.Verb == "lm" { // clients ask for the map of the shards even while they are idle
			continue
		}
		out.totals.Requests += float64(c.N)
		switch {
		case c.Outcome == "unavailable":
			out.totals.Unavailable += float64(c.N)
		case c.Outcome == "busy":
			out.totals.Waits += float64(c.N)
		case c.Outcome == "too_large":
			out.totals.TooLarge += float64(c.N)
		case (c.Verb == "delete" || c.Verb == "md") && c.Outcome != "miss":
			out.totals.Invalidations += float64(c.N)
		case c.Verb == "lt":
			out.totals.TagBumps += float64(c.N)
		}
	}
	for _, h := range times.Commands {
		out.commands = out.commands.Add(h)
	}
	return out
}
