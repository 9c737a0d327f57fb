package server

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/hotkeys"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// Latencies of commands and hot keys come from a sample of the requests. Any other request only counts down a number of
// its own connection. The sample is every request of a quiet node, and one in maxWeight of a busy one.
const (
	maxWeight      = 512
	samplePeriod   = second / 4
	samplesAPeriod = 64 // the aim, unless the weight is at its limit
)

// sampler adapts the sample to the load, and has the hot keys.
type sampler struct {
	weight atomic.Int32 // how many requests one sample stands for; 0 is 1

	mu       sync.Mutex
	begun    int64 // the current period
	samples  int
	requests int64 // that these samples stand for
	hot      *hotkeys.Sketch
}

// count ends the period when its time is over or it has its samples. The caller holds the lock.
func (s *sampler) count(now int64, weight int32) {
	s.samples++
	s.requests += int64(weight)
	if took := now - s.begun; took >= samplePeriod || s.samples >= samplesAPeriod {
		// It rises by steps, so that a short burst on a quiet node has enough samples.
		highest := min(maxWeight, 4*int64(max(1, s.weight.Load())))
		s.weight.Store(int32(min(highest, s.requests*samplePeriod/max(1, took)/samplesAPeriod)))
		s.begun, s.samples, s.requests = now, 0, 0
	}
}

// countdown leads to a connection's next sample.
type countdown struct{ skip, weight int32 }

// next draws a geometric distance. So each request has the same chance, whatever pattern its client has.
func (s *sampler) next() countdown {
	weight := s.weight.Load()
	if weight <= 1 {
		return countdown{0, 1}
	}
	return countdown{int32(rand.ExpFloat64() / -math.Log1p(-1/float64(weight))), weight}
}

// timing is a sampled request without a reply so far. The zero timing is that of any other request.
type timing struct {
	since  int64
	weight int32
	verb   protocol.Verb
}

// executeSampled is executeNext for a request of the sample. Its latency counts on the node of its client, and
// its keys count on their owners.
func (e *executor) executeSampled(req *protocol.Request) (whole bool) {
	weight := e.countdown.weight
	e.countdown = e.srv.sampler.next()
	if e.peerResult == nil {
		e.timing = timing{e.at.now, weight, req.Verb}
	}
	if whole = e.executeAgain(req); whole {
		e.srv.replied(e.takeTiming())
	}
	e.srv.sampleKeys(e.at.now, req, weight)
	return whole
}

// executeAgain is executeNext for a request that has had its chance to be sampled.
func (e *executor) executeAgain(req *protocol.Request) (whole bool) {
	e.countdown.skip++
	return e.executeNext(req)
}

// takeTiming returns the timing of the current request to the code that will have its reply.
func (e *executor) takeTiming() (t timing) {
	t, e.timing = e.timing, timing{}
	return t
}

// replied records the latency of a request if it is in the sample, and returns it.
func (s *Server) replied(t timing) (took time.Duration) {
	if t.weight > 0 {
		took = time.Duration(s.clock.now() - t.since)
		s.latencies.commands[t.verb].Add(took, int(t.weight))
	}
	return took
}

func (s *Server) sampleKeys(now int64, req *protocol.Request, weight int32) {
	var keys [][]byte
	write := false
	switch to := route.To(req.Verb); {
	case to == route.OfKeys:
		keys = req.Keys
	case to == route.OfKey && !req.OnTag && req.Verb != protocol.VerbLF:
		keys = [][]byte{req.Key}
		write = req.Verb != protocol.VerbLG && req.Verb != protocol.VerbMG && req.Verb != protocol.VerbME
	}
	// Of a long list only some keys count, with more weight.
	const mostKeys = 16
	stride := 1 + len(keys)/mostKeys
	s.sampler.mu.Lock()
	defer s.sampler.mu.Unlock()
	s.sampler.count(now, weight)
	for i := rand.IntN(stride); i < len(keys); i += stride {
		hash := shard.Hash(keys[i])
		if at, known := s.routes.RouteHash(hash); at.Local || !known {
			s.sampler.hot.Add(now, hash, keys[i], write, int64(weight)*int64(stride))
		}
	}
}

// HotKeys returns this node's most requested keys, the hottest first, and its requests per second for all keys.
func (s *Server) HotKeys() (keys []hotkeys.Key, all float64) {
	s.sampler.mu.Lock()
	defer s.sampler.mu.Unlock()
	return s.sampler.hot.Top(s.clock.now())
}
