package server

import (
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/internal/hotkeys"
)

// OldestDoubt returns the age of the oldest doubt on this node; 0 if there is none.
func (s *Server) OldestDoubt() time.Duration { return s.owner.OldestDoubt(s.clock.Now()) }

// SampleValues is owner.Owner.Sample.
func (s *Server) SampleValues(f func(key []byte, bytes float64)) { s.owner.Sample(f) }

// Latencies returns the histograms of this node.
func (s *Server) Latencies() api.Latencies {
	out := s.stats.Latencies.Read()
	out.Load, out.Peers = s.owner.Loads(), s.PeerLatencies()
	return out
}

// HotKeys returns this node's most requested keys, the hottest first, and its requests per second for all keys.
func (s *Server) HotKeys() (keys []hotkeys.Key, all float64) {
	return s.stats.Sampler.HotKeys(s.clock.Now())
}

// ClientCertificates returns a few of the certificates in use on the client port: those that end first.
func (s *Server) ClientCertificates() []api.Certificate { return s.stats.Certificates.First() }
