package server

import (
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/internal/latency"
)

type latencies struct {
	commands            [protocol.VerbCount]latency.Histogram
	waits, near, stalls latency.Histogram
	peers               atomic.Pointer[map[string]*peerSignals]
}

// Latencies returns the histograms of this node.
func (s *Server) Latencies() api.Latencies {
	l := &s.latencies
	out := api.Latencies{
		Commands: map[string]api.Histogram{}, Peers: map[string]api.Peer{},
		Load: s.owner.Loads(), Wait: l.waits.Read(), NearWait: l.near.Read(), Stalls: l.stalls.Read(),
	}
	for i := range l.commands {
		verb, h := protocol.Verb(i), l.commands[i].Read()
		if h.Count() > 0 {
			out.Commands[verb.String()] = h
		}
		switch verb {
		case protocol.VerbLD, protocol.VerbLT, protocol.VerbLW, protocol.VerbDelete, protocol.VerbMD, protocol.VerbFlushAll:
			out.Invalidation = out.Invalidation.Add(h)
		}
	}
	for node, p := range s.peers() {
		out.Peers[node] = api.Peer{Probes: p.probes.Read(), ProbeFailures: p.failures.Load(), Requests: p.requests.Read()}
	}
	return out
}

// OldestDoubt returns the age of the oldest doubt on this node; 0 if there is none.
func (s *Server) OldestDoubt() time.Duration { return s.owner.OldestDoubt(s.clock.now()) }

// SampleValues is owner.Owner.Sample.
func (s *Server) SampleValues(f func(key []byte, bytes float64)) { s.owner.Sample(f) }
