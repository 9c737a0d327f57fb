package experiment

import (
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
)

// pauses measures latency and the garbage collector's pauses while the cache holds little and much.
// Reads and writes make no garbage, so connections that come and go make it. One rival shows the effect
// of the machine on the tail. Both hold their values at once, so that their rounds can alternate.
func pauses(ctx context.Context, b *Bench) {
	kinds := b.Kinds[:min(2, len(b.Kinds))]
	for _, bytes := range b.Scale.Held {
		spare := must(target.Available())
		if spare < int64(len(kinds))*bytes*5/4 {
			b.Log("  left out, %d MiB held: the machine has %d MiB available", bytes/mib, spare/mib)
			continue
		}
		var entries []entry
		for _, k := range kinds {
			entries = append(entries, b.holding(ctx, k, bytes))
		}
		b.measurePauses(ctx, float64(bytes/mib), entries)
		ok(b.end())
	}
}

// holding starts a server that logs its collections, fills it with so many bytes, and returns the gets for it.
func (b *Bench) holding(ctx context.Context, k *target.Kind, bytes int64) entry {
	const size = 1000
	s := b.start(ctx, k, target.Options{Memory: max(bytes*3/2, 128*mib), Env: []string{"GODEBUG=gctrace=1"}})
	w := load.Workload{Keys: uint32(bytes / size), Size: size}
	fill(s, w)
	w.Conns = 50
	w.Dialect = s.Dialect()
	return entry{label: s.Name, s: s, w: w}
}

// measurePauses runs each entry at a share of its peak. It adds the collections of all rounds to the first, which is leasecached.
func (b *Bench) measurePauses(ctx context.Context, held float64, entries []entry) {
	peaks := b.rounds(ctx, report.Peak, held, b.Scale.Rounds, b.Scale.Measure, entries)
	for i := range entries {
		entries[i].rate = 0.3 * peaks[i].Median(report.KeysPerSecond)
		entries[i].crowd = crowd{load.ComeAndGo, 1}
	}
	before := len(pausesIn(entries[0].s.Log()))
	own := &b.rounds(ctx, report.Pauses, held, b.Scale.PauseRounds, b.Scale.Open, entries)[0]
	all := pausesIn(entries[0].s.Log())[before:]
	slices.Sort(all)
	own.Add(report.Collections, float64(len(all)))
	if len(all) > 0 {
		own.Add(report.PauseP50, micros(all[len(all)/2]))
		own.Add(report.PauseMax, micros(all[len(all)-1]))
	}
}

// gcLine is a line of GODEBUG=gctrace=1. In "0.018+1.2+0.003 ms clock" the program stands still in the
// first and in the third part.
var gcLine = regexp.MustCompile(`(?m)^gc \d+ @[\d.]+s \d+%: ([\d.]+)\+[\d.]+\+([\d.]+) ms clock`)

// pausesIn returns how long each collection in a log stopped the program.
func pausesIn(log string) (out []time.Duration) {
	for _, m := range gcLine.FindAllStringSubmatch(log, -1) {
		first, _ := time.ParseDuration(m[1] + "ms") // the expression matches digits only
		third, _ := time.ParseDuration(m[2] + "ms")
		out = append(out, first+third)
	}
	return out
}
