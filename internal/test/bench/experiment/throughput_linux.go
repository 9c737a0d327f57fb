package experiment

import (
	"context"
	"strconv"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
)

// on makes an entry of a workload for every server that has its commands.
func (b *Bench) on(servers []*target.Server, w load.Workload) []entry {
	var out []entry
	for _, s := range servers {
		own := b.with(w)
		if s.Family == target.Memcached && w.Dialect == load.Lease {
			own.Dialect = load.Meta
		}
		if s.Family == target.Redis {
			if w.Dialect != load.Classic {
				continue
			}
			own.Dialect = load.RESP
		}
		out = append(out, entry{label: s.Name, s: s, w: own})
	}
	return out
}

// with fills in what a workload leaves open. Sets store another generation than fill does, so that
// the difference is visible.
func (b *Bench) with(w load.Workload) load.Workload {
	if w.Keys == 0 {
		w.Keys = b.Scale.Items
	}
	if w.Size == 0 {
		w.Size = b.Scale.ValueSize
	}
	if w.Sets > 0 {
		w.Generation = 1
	}
	return w
}

// headline measures the main table. All figures of a row come from the same rounds: those of each server alone, of a cluster
// of each leasecached, and of the variants of a get.
func headline(ctx context.Context, b *Bench) {
	stored := b.with(load.Workload{})
	memory := roomFor(stored.Keys, stored.Size)
	servers := b.startAll(ctx, stored.Keys, stored.Size)
	own := servers[0]
	epoll := b.start(ctx, own.Kind, target.Options{Memory: memory, Flags: []string{"--io", "epoll"}})
	fill(epoll, stored)
	var clusters [][]*target.Server
	for _, k := range b.Kinds {
		if k.Family == target.Leasecached {
			nodes := b.cluster(ctx, k, b.Scale.Shards, memory)
			fill(nodes[0], stored)
			clusters = append(clusters, nodes)
		}
	}
	leased := func(path load.Path) load.Workload {
		return load.Workload{Conns: min(50, int(stored.Keys)/16), Depth: 16, Dialect: load.Lease, Path: path}
	}
	for _, c := range []struct {
		name     string
		w        load.Workload
		variants bool
	}{
		{report.Get50, load.Workload{Conns: 50}, true},
		{report.Get1000, load.Workload{Conns: 1000}, false},
		{report.Pipelined, load.Workload{Conns: 50, Depth: 16}, true},
		{report.Multiget, load.Workload{Conns: 50, Multi: 32}, false},
		{report.MetaPiped, load.Workload{Conns: 50, Depth: 16, Dialect: load.Meta}, false},
		{report.LeasedHit, leased(load.Hit), false},
		{report.Cycle, leased(load.Cycle), false},
		{report.IntentCycle, leased(load.CycleWithIntent), false},
		// The sets come last, as they change the values.
		{report.Set50, load.Workload{Conns: 50, Sets: 1}, false},
		{report.SetPiped, load.Workload{Conns: 50, Depth: 16, Sets: 1}, false},
	} {
		entries, w := b.on(servers, c.w), b.with(c.w)
		for _, nodes := range clusters {
			entries = append(entries, entry{label: nodes[0].Name + ", " + report.ThreeNodes, s: nodes[0], peers: nodes[1:], w: w})
		}
		if w.Path == load.CycleWithIntent {
			b.prepareForIntents(ctx, entries, stored)
		}
		if c.variants {
			leases := w
			leases.Dialect = load.Lease
			entries = append(entries,
				entry{label: own.Name + ", " + report.NoRing, s: epoll, w: w},
				entry{label: own.Name + ", " + report.WithLease, s: own, w: leases})
		}
		b.shortRounds(ctx, c.name, 0, entries)
	}
}

// prepareForIntents replaces each single leasecached by one with a data directory, without which it refuses intents. It also
// opens the first intent of each shard, which waits for the disk.
func (b *Bench) prepareForIntents(ctx context.Context, entries []entry, stored load.Workload) {
	for i := range entries {
		e := &entries[i]
		if e.s.Family != target.Leasecached {
			continue
		}
		if e.peers == nil {
			flags := []string{"--shards", strconv.Itoa(b.Scale.Shards)}
			e.s = b.start(ctx, e.s.Kind, target.Options{Memory: roomFor(stored.Keys, stored.Size), Notes: true, Core: b.Cores.Server, Flags: flags})
			awaitReady(ctx, e.s)
			fill(e.s, stored)
		}
		g := must(load.New(e.s.Addr, e.w))
		must(g.RunKeys(100 * b.Scale.Shards))
		ok(g.Finish())
		g.Close()
	}
}

// latency measures percentiles in an open loop, at shares of the lowest peak and of each server's own.
func latency(ctx context.Context, b *Bench) {
	servers := b.startAll(ctx, b.Scale.Items, b.Scale.ValueSize)
	entries := b.on(servers, load.Workload{Conns: 50})
	peaks := b.rounds(ctx, report.Peak, 0, b.Scale.Rounds, b.Scale.Measure, entries)
	lowest := peaks[0].Median(report.KeysPerSecond)
	for _, p := range peaks {
		lowest = min(lowest, p.Median(report.KeysPerSecond))
	}
	at := func(name string, share float64, peak func(i int) float64) {
		for i := range entries {
			entries[i].rate = share * peak(i)
		}
		b.rounds(ctx, name, share, min(b.Scale.Rounds, 3), b.Scale.Open, entries)
	}
	for _, share := range b.Scale.Loads {
		at(report.SameLoad, share, func(int) float64 { return lowest })
	}
	for _, share := range b.Scale.Own {
		at(report.OwnLoad, share, func(i int) float64 { return peaks[i].Median(report.KeysPerSecond) })
	}
}

// quiet measures the CPU time at the usual loads of a cache, which are far below its capacity.
func quiet(ctx context.Context, b *Bench) {
	entries := b.on(b.startAll(ctx, b.Scale.Items, b.Scale.ValueSize), load.Workload{Conns: 12})
	for _, rate := range []float64{200, 3000, 10_000} {
		for i := range entries {
			entries[i].rate = rate
		}
		b.rounds(ctx, report.Quiet, rate, b.Scale.Rounds, b.Scale.Open, entries)
	}
}

var crowdsTried = []crowd{{load.Idle, 10_000}, {load.HalfAsked, 1000}, {load.OneByte, 500}, {load.SlowReader, 100}}

// crowds measures 50 connections alone, and beside many that do not behave; then each server without
// requests.
func crowds(ctx context.Context, b *Bench) {
	servers := b.startAll(ctx, b.Scale.Items, b.Scale.ValueSize)
	for _, beside := range b.on(servers, load.Workload{Conns: 50, MayMiss: true}) {
		// Slow readers request a large value.
		fill(beside.s, load.Workload{First: b.Scale.Items, Keys: 1, Size: 64 << 10})
		alone := beside
		alone.label += ", " + report.NoCrowd
		for _, c := range crowdsTried {
			c.size /= b.Scale.CrowdPart
			beside.crowd = c
			b.rounds(ctx, c.String(), 0, min(b.Scale.Rounds, 3), b.Scale.Measure, []entry{alone, beside})
		}
	}
	for _, s := range servers {
		before, began := must(s.CPU()), time.Now()
		_ = nap.Sleep(ctx, 2*b.Scale.Measure)
		p := report.Point{Case: report.Idling, Server: s.Name}
		p.Add(report.Busy, share(must(s.CPU())-before, time.Since(began)))
		b.add(p)
	}
}
