package admin

import (
	"time"

	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
)

func (s *Server) signals() api.Signals {
	n := s.srv.Snapshot()
	return s.signalsOf(&n)
}

func (s *Server) signalsOf(n *server.Snapshot) api.Signals {
	l, m := &n.Leases, &n.Memory
	out := api.Signals{
		UnixMS: time.Now().UnixMilli(), UptimeMS: n.Uptime.Milliseconds(),
		Reads: allReads(n), Forwarded: int64(n.Forwards.Done), Flushes: int64(n.Flushes),
		Granted: int64(l.Granted), Filled: int64(l.Filled), Invalidations: int64(l.Invalidated),
		Evictions: map[string]int64{
			"memory":  int64(m.Evictions),
			"expired": int64(m.Expired + m.Reclaimed),
			"flushed": int64(l.Flushed + n.Values.Flushed),
		},
		EvictedUnread: int64(m.EvictedUnfetched),
		Memory: api.Memory{
			LimitBytes: m.Limit, UsedBytes: m.Used, LiveBytes: m.Bytes, Items: m.Items,
			Evictions: int64(m.Evictions), Expired: int64(m.Expired + m.Reclaimed),
		},
		MemoryLimitBytes: n.MemoryLimit, Connections: int64(n.Conns),
		Leases: int64(l.Leases), Parked: int64(l.Parked), Intents: int64(l.Intents), Doubts: int64(l.Doubts),
		Shards: shardCounts(s.srv.Shards()), OldestDoubtMS: millis(int64(s.srv.OldestDoubt())),
		CostlyDoubtMS: millis(int64(s.srv.OldestCostlyDoubt())),
		Refusals:      int64(s.srv.Users().Audit.Refusals()),
		Latencies:     s.srv.Latencies(),
	}
	out.Node, out.Cluster, out.Version = s.srv.Node()
	for _, c := range n.Commands {
		out.Requests += int64(c.N)
	}
	for _, count := range n.Unavailable {
		out.Unavailable += int64(count)
	}
	for _, count := range refusals(l) {
		out.Rejected += int64(count)
	}
	return out
}

// allReads counts the keys of all reading commands.
func allReads(n *server.Snapshot) api.Reads {
	r := api.Reads{Hits: int64(n.MetaFound.Values), Stale: int64(n.MetaFound.Stale), Misses: int64(n.MetaFound.Stubs)}
	r.CopyHits = int64(n.CopyHits)
	byOutcome := map[string]*int64{
		"hit": &r.Hits, "stale": &r.Stale, "quarantined": &r.Quarantined, "doubt": &r.InDoubt, "unproven": &r.Unproven,
		"refused_sign": &r.RefusedSign, "miss": &r.Misses, "granted": &r.Misses, "busy": &r.Misses,
	}
	for _, c := range n.Commands {
		switch c.Verb {
		case "mg":
			if c.Outcome == "miss" {
				r.Misses += int64(c.N)
			}
		case "get", "gets", "gat", "gats", "lg", "lease-get", "ll":
			if sum := byOutcome[c.Outcome]; sum != nil {
				*sum += int64(c.N)
			}
		}
	}
	return r
}
