package admin

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

const (
	historyLength = time.Hour
	historySteps  = int(historyLength / diagnosis.Step)
	brokenAfter   = 3 * time.Second // without a reply to any probe
	minProbes     = 10              // the mean of fewer is mostly the time to connect
)

// history is the last hour of a node, in about 100 kB.
type history struct {
	samples   []sample // of the last step and the one sample before, the oldest first
	stepBegan sample
	steps     []api.Activity // the oldest first
}

func (h *history) add(now sample) {
	// A process that did not run has missed steps. They all get the mean, so that the earlier ones keep their age.
	if ended := int(now.at/diagnosis.Step - h.stepBegan.at/diagnosis.Step); ended > 0 {
		ended = min(ended, historySteps)
		h.steps = slices.Delete(h.steps, 0, max(0, len(h.steps)+ended-historySteps))
		h.steps = append(h.steps, slices.Repeat([]api.Activity{h.between(&h.stepBegan, &now)}, ended)...)
		h.stepBegan = now
	}
	h.samples = append(h.samples, now)
	for len(h.samples) > 1 && h.samples[1].at <= now.at-diagnosis.Step {
		h.samples = slices.Delete(h.samples, 0, 1)
	}
}

// before returns the newest sample up to a time.
func (h *history) before(at time.Duration) *sample {
	for i := len(h.samples) - 1; i >= 0; i-- {
		if h.samples[i].at <= at {
			return &h.samples[i]
		}
	}
	return new(sample)
}

func (h *history) between(from, to *sample) api.Activity {
	a, seconds := to.totals, max(to.at-from.at, sampleEvery).Seconds()
	earlier := diagnosis.Rates(&from.totals)
	for i, total := range diagnosis.Rates(&a) {
		*total = math.Round(max(0, *total-*earlier[i])/seconds*100) / 100
	}
	commands := to.commands.Sub(from.commands)
	a.P50US, a.P99US = commands.Quantile(0.5).Microseconds(), commands.Quantile(0.99).Microseconds()
	a.LoadP99US = to.loads.Sub(from.loads).Quantile(0.99).Microseconds()
	a.MostParked = to.parked
	for i := range h.samples {
		if s := &h.samples[i]; s.at > from.at {
			a.MostParked = max(a.MostParked, s.parked)
		}
	}
	return a
}

func (h *history) describe(now sample, r *api.Report) {
	from := h.before(now.at - diagnosis.Step)
	r.Recent, r.MemoryBytes = h.between(from, &now), now.memory
	r.History = slices.Clone(h.steps)
	slices.Reverse(r.History)
	if now.stalls.Count() >= minProbes {
		r.StallUS = now.stalls.Sub(from.stalls).Mean().Microseconds()
	}
	for _, id := range slices.Sorted(maps.Keys(now.peers)) {
		l := api.Link{To: id, Lost: lostProbes(from.peers[id], now.peers[id])}
		l.Broken = now.at >= brokenAfter && lostProbes(h.before(now.at - brokenAfter).peers[id], now.peers[id]) == 1
		if probes := now.peers[id].Probes; !l.Broken && probes.Count() >= minProbes {
			probes = probes.Sub(from.peers[id].Probes)
			l.RoundTripUS = min(probes.Mean(), probes.Quantile(0.85)).Microseconds() // one hiccup makes no slow node
			l.P95US = probes.Quantile(0.95).Microseconds()
		}
		r.Links = append(r.Links, l)
	}
}

// lostProbes returns a share.
func lostProbes(from, to api.Peer) float64 {
	lost := max(0, to.ProbeFailures-from.ProbeFailures)
	return float64(lost) / float64(max(1, lost, to.Probes.Sub(from.Probes).Count()))
}
