package server

import (
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/internal/command"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/internal/holders"
	"github.com/leasecache/leasecache/server/internal/hotkeys"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// What the admin port shows.

// Count is the number of commands with a verb and an outcome.
type Count struct {
	Verb, Outcome string
	N             uint64
}

// Snapshot has the server's counters.
type Snapshot struct {
	Commands  []Count // only those above zero
	Conns     int
	MaxConns  int
	Accepted  uint64
	Rejected  uint64 // above MaxConns
	Stalled   uint64 // closed within a request or a reply
	Idle      uint64 // closed because the client sent no request
	Crowded   uint64 // closed because all connections together kept too much
	Foreign   map[string]uint64
	Logins    uint64 // attempts
	BadLogins uint64 // failed attempts
	BytesRead uint64
	BytesSent uint64
	Uptime    time.Duration
	Memory    memory.Stats
	Leases    lease.Stats
	Disk      *disk.Stats // nil without a tier
	Values    owner.Counts

	// As in transport.Counters.
	RejectedByAddress, Handshakes, HandshakeFailures, HandshakeTimeouts uint64
	PlaintextAccepted, PlaintextRejected, LoginOverflows, Shed          uint64

	MemoryLimit int64 // Config.Memory, or the value of cache_memlimit
	MaxItem     int
	Flushes     uint64
	Copies      uint64 // near copies that were granted
	CopyHits    uint64 // hits on such copies, as clients have reported them
	Misdirected uint64 // requests for a copy that have reached the owner through another node, or without its lease
	Unusable    uint64 // hits that the client has rejected

	MetaFound struct{ Values, Stale, Stubs uint64 } // the outcomes hit and touched of mg, by what it found

	Forwards struct{ Done, Refused, Unknown uint64 } // forwarded requests: executed, not executed, unknown

	Unavailable map[string]uint64 // replies `unavailable`, and the misses that stand for them, by reason
	Forgotten   map[string]uint64 // undelivered removals for which there was no room, by kind
	Lost        [owner.Losses]uint64
	Holders     holders.Counts

	Watchers     int    // connections that watch
	WatchSent    uint64 // lines that were queued for watchers
	WatchSkipped uint64 // lines that watchers missed because they did not read
}

// Snapshot returns the current counters.
func (s *Server) Snapshot() Snapshot {
	c, conns := s.stats, s.transport.Counters
	out := Snapshot{
		Conns:       s.connections(),
		MaxConns:    s.cfg.MaxConns,
		Accepted:    conns.Accepted.Load(),
		Rejected:    conns.Rejected.Load(),
		Stalled:     conns.Stalled.Load(),
		Idle:        conns.Idle.Load(),
		Crowded:     conns.Crowded.Load(),
		Foreign:     make(map[string]uint64),
		Unavailable: make(map[string]uint64),
		Forgotten:   make(map[string]uint64),
		Lost:        s.losses.sinceStart(),
		Logins:      c.Logins.Load(),
		BadLogins:   c.FailedLogins.Load(),
		BytesRead:   conns.BytesRead.Load(),
		BytesSent:   conns.BytesWritten.Load(),
		Uptime:      time.Duration(s.clock.Now() - s.started),
		Memory:      s.cache.Stats(),
		Leases:      s.owner.Stats(),
		Disk:        s.diskStats(),
		Values:      s.owner.Counts(),

		RejectedByAddress: conns.RejectedByAddress.Load(),
		Handshakes:        conns.Handshakes.Load(),
		HandshakeFailures: conns.HandshakeFailures.Load(),
		HandshakeTimeouts: conns.HandshakeTimeouts.Load(),
		PlaintextAccepted: conns.PlaintextAccepted.Load(),
		PlaintextRejected: conns.PlaintextRejected.Load(),
		LoginOverflows:    conns.LoginOverflows.Load(),
		Shed:              conns.Shed.Load(),

		MemoryLimit: s.memory.Load(),
		MaxItem:     s.cfg.MaxItem,
		Flushes:     c.Flushes.Load(),
		Copies:      c.Copies.Load(),
		CopyHits:    c.Kinds.CopyHits.Load(),
		Holders:     s.owner.Holders().Counts(),
		Unusable:    c.Unusable.Load(),

		Watchers:     s.watchers.Count(),
		WatchSent:    s.watchers.Sent.Load(),
		WatchSkipped: s.watchers.Skipped.Load(),
	}
	for _, owned := range s.DurableUsage().Owned {
		out.Memory.Items += owned.Values
	}
	out.Misdirected = c.ForwardedCopies.Load() + out.Holders.Strangers
	out.Forwards.Done, out.Forwards.Refused, out.Forwards.Unknown = c.Forwarded.Load(), c.ForwardsRefused.Load(), c.ForwardsUnknown.Load()
	out.MetaFound.Values, out.MetaFound.Stale, out.MetaFound.Stubs = c.MetaFound.Values.Load(), c.MetaFound.Stale.Load(), c.MetaFound.Stubs.Load()
	for v := range protocol.Verb(protocol.VerbCount) {
		for o := range stats.Outcomes {
			if n := c.Of(v, o); n > 0 {
				out.Commands = append(out.Commands, Count{v.String(), o.String(), n})
			}
		}
	}
	for r := range c.Rejected {
		out.Unavailable[stats.Reason(r).String()] = c.Rejected[r].Load()
	}
	for kind := range stats.Removals {
		out.Forgotten[kind.String()] = c.Forgotten[kind].Load()
	}
	for r := range c.Foreign {
		if r := protocol.CloseReason(r); r != protocol.NoReason {
			out.Foreign[r.String()] = c.Foreign[r].Load()
		}
	}
	return out
}

// Node returns the names of this node and its cluster, and the version of the program.
func (s *Server) Node() (node, cluster, version string) {
	return s.cfg.Keeper.Node(), s.cfg.Keeper.Cluster(), s.cfg.Version
}

// ShardCount returns the number of shards of the cluster.
func (s *Server) ShardCount() uint32 { return s.cfg.Keeper.Shards() }

// Intents returns nil if this node accepts write intents, and otherwise the reason.
func (s *Server) Intents() error { return s.cfg.Keeper.Intents() }

// Shards describes the shards that are open here.
func (s *Server) Shards() []owner.ShardView { return s.owner.Shards(s.clock.Now()) }

// Keys calls f for every key with lease state, until f returns false.
func (s *Server) Keys(f func(shard.ID, lease.KeyState) bool) { s.owner.Keys(s.session.Read().Now, f) }

// Inspect describes a key. Its deadlines and expiries are relative to now. A value on disk is read, and comes back
// into memory.
func (s *Server) Inspect(key []byte) (v owner.KeyView, now int64, err error) {
	now = s.session.Read().Now
	v, err = s.owner.Inspect(now, shard.Hash(key), key)
	for errors.Is(err, owner.ErrOnDisk) {
		f := s.owner.NewFetch(0)
		f.Add(now, key)
		f.Read(command.DiskReadLimit)
		now = s.session.Read().Now
		f.Promote(now, key)
		v, err = s.owner.Inspect(now, shard.Hash(key), key)
		v.OnDisk = true
	}
	return v, now, err
}

// LateHolders returns the clients that often delay writers, the worst first.
func (s *Server) LateHolders() []holders.View { return s.owner.Holders().OftenLate() }

// OriginOfHolder returns who holds copies.
func OriginOfHolder(v holders.View) Origin { return Origin(forward.DecodeOrigin(v.Origin)) }

// Context returns a context that ends when the server stops.
func (s *Server) Context() context.Context { return s.ctx }

// OldestDoubt returns the age of the oldest doubt on this node; 0 if there is none.
func (s *Server) OldestDoubt() time.Duration {
	oldest, _ := s.owner.OldestDoubt(s.clock.Now())
	return oldest
}

// OldestCostlyDoubt is OldestDoubt for the doubts of shards, and those that requests have lately met.
func (s *Server) OldestCostlyDoubt() time.Duration {
	_, costly := s.owner.OldestDoubt(s.clock.Now())
	return costly
}

// SampleValues is owner.Owner.Sample.
func (s *Server) SampleValues(f func(key []byte, bytes float64)) { s.owner.Sample(f) }

// Latencies returns the histograms of this node.
func (s *Server) Latencies() api.Latencies {
	out := s.stats.Latencies.Read()
	out.Load, out.Peers = s.owner.Loads(), s.forwarder.PeerLatencies()
	return out
}

// HotKeys returns this node's most requested keys, the hottest first, and its requests per second for all keys.
func (s *Server) HotKeys() (keys []hotkeys.Key, all float64) {
	return s.stats.Sampler.HotKeys(s.clock.Now())
}

// ClientCertificates returns a few of the certificates in use on the client port: those that end first.
func (s *Server) ClientCertificates() []api.Certificate { return s.stats.Certificates.First() }
