package stats

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/hotkeys"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// Latencies of commands and hot keys come from a sample of the requests. Any other request only counts down a number of
// its own connection. The sample is every request of a quiet node, and one in maxWeight of a busy one.
const (
	maxWeight      = 512
	samplePeriod   = clock.Second / 4
	samplesAPeriod = 64 // the aim, unless the weight is at its limit
)

// Sampler counts some of the requests to find the hot keys. Under more load, it counts a smaller share of them.
type Sampler struct {
	weight atomic.Int32 // how many requests one sample stands for; 0 is 1

	mu       sync.Mutex
	begun    int64 // the current period
	samples  int
	requests int64 // that these samples stand for
	hot      *hotkeys.Sketch
}

// count ends the period when its time is over or it has its samples. The caller holds the lock.
func (s *Sampler) count(now int64, weight int32) {
	s.samples++
	s.requests += int64(weight)
	if took := now - s.begun; took >= samplePeriod || s.samples >= samplesAPeriod {
		// It rises by steps, so that a short burst on a quiet node has enough samples.
		highest := min(maxWeight, 4*int64(max(1, s.weight.Load())))
		s.weight.Store(int32(min(highest, s.requests*samplePeriod/max(1, took)/samplesAPeriod)))
		s.begun, s.samples, s.requests = now, 0, 0
	}
}

// Countdown leads to a connection's next sample.
type Countdown struct {
	Skip   int32 // requests before it
	Weight int32 // requests that it stands for
}

// Next draws a geometric distance. So each request has the same chance, whatever pattern its client has.
func (s *Sampler) Next() Countdown {
	weight := s.weight.Load()
	if weight <= 1 {
		return Countdown{Skip: 0, Weight: 1}
	}
	return Countdown{int32(rand.ExpFloat64() / -math.Log1p(-1/float64(weight))), weight}
}

// AddKeys counts a sampled request, and those of its keys that this node owns.
func (s *Sampler) AddKeys(now int64, req *protocol.Request, weight int32, routes *route.Table) {
	var keys [][]byte
	write := false
	switch to := route.To(req.Verb); {
	case to == route.OfKeys:
		keys = req.Keys
	case to == route.OfKey && !req.OnTag && req.Verb != protocol.VerbLF && !req.Usage && !reserved.IsInternal(req.Key):
		keys = [][]byte{req.Key}
		write = req.Verb != protocol.VerbLG && req.Verb != protocol.VerbMG && req.Verb != protocol.VerbME
	}
	// Of a long list only some keys count, with more weight.
	const mostKeys = 16
	stride := 1 + len(keys)/mostKeys
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count(now, weight)
	for i := rand.IntN(stride); i < len(keys); i += stride {
		hash := shard.Hash(keys[i])
		if at, known := routes.RouteHash(hash); at.Local || !known {
			s.hot.Add(now, hash, keys[i], write, int64(weight)*int64(stride))
		}
	}
}

// HotKeys returns the most requested keys, the hottest first, and the requests per second for all keys.
func (s *Sampler) HotKeys(now int64) (keys []hotkeys.Key, all float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hot.Top(now)
}
