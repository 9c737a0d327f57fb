package stats

import (
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/latency"
)

// Latencies has the histograms of a node.
type Latencies struct {
	clock    *clock.Clock
	commands [protocol.VerbCount]latency.Histogram

	Waits  latency.Histogram // of parked reads
	Near   latency.Histogram // of writers for near copies
	Stalls latency.Histogram // of the process
}

// Timing is a sampled request without a reply so far. The zero Timing is that of any other request.
type Timing struct {
	Since  int64
	Weight int32
	Verb   protocol.Verb
}

// Replied records the latency of a request if it is in the sample, and returns it.
func (l *Latencies) Replied(t Timing) (took time.Duration) {
	if t.Weight > 0 {
		took = time.Duration(l.clock.Now() - t.Since)
		l.commands[t.Verb].Add(took, int(t.Weight))
	}
	return took
}

// Read returns the histograms, without those of the loads and of other nodes.
func (l *Latencies) Read() api.Latencies {
	out := api.Latencies{Commands: map[string]api.Histogram{}, Wait: l.Waits.Read(), NearWait: l.Near.Read(), Stalls: l.Stalls.Read()}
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
	return out
}
