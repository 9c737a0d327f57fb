package experiment

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
)

// overload sends three times what the server can answer, of requests from cheap to costly.
func overload(ctx context.Context, b *Bench) {
	for _, c := range []struct {
		name  string
		multi int
		size  uint32
	}{{"get of 100 B", 1, 100}, {"get of 1 KiB", 1, 1 << 10}, {"get of 4 KiB", 1, 4 << 10}, {"get of 16 KiB", 1, 16 << 10}, {"multiget of 32 × 100 B", 32, 100}} {
		w := load.Workload{Keys: min(b.Scale.Items/uint32(c.multi), 128*mib/c.size), Size: c.size}
		rejects := b.start(ctx, b.Kinds[0], target.Options{Memory: 1024 * mib})
		queues := b.start(ctx, b.Kinds[0], target.Options{Memory: 1024 * mib, Flags: []string{"--overload-delay", "0"}})
		fill(rejects, w)
		fill(queues, w)
		w.Conns, w.Depth, w.Multi = 32, 64, c.multi
		p := report.Point{Case: c.name, Server: rejects.Name}
		rounds := b.Scale.Rounds
		if c.multi == 1 && c.size == 100 { // such gets mostly wait for memory, whose speed varies on a shared machine
			rounds *= 3
		}
		for range rounds {
			ok(ctx.Err())
			b.overloadRound(&p, w, rejects, queues)
		}
		b.add(p)
		ok(b.end())
	}
}

// overloadRound measures the capacity of a server that only queues, and then the goodput of one that rejects. The capacity is
// the higher of two rates of values: with 64 requests in flight on each of 32 connections, and with an unlimited number.
func (b *Bench) overloadRound(p *report.Point, w load.Workload, rejects, queues *target.Server) {
	surge := load.Surge{Workload: w, Deadline: 250 * time.Millisecond, Warm: b.Scale.Warm, Measure: b.Scale.Measure}
	var from usage
	capacity := must(surge.Run(queues.Addr, func() { from = b.usage(must(queues.CPU())) })).Served
	b.usage(must(queues.CPU())).since(p, from)

	surge.Rate, surge.Warm = 3*capacity, b.Scale.Surge
	without := must(surge.Run(queues.Addr, func() {}))
	capacity = max(capacity, without.Served)
	surge.Rate = 3 * capacity
	with := must(surge.Run(rejects.Addr, func() {}))

	p.Add(report.Capacity, capacity)
	p.Add(report.Rate, surge.Rate)
	p.Add(report.KeysPerSecond, with.Served*float64(w.Multi))
	p.Add(report.Goodput, with.Good)
	p.Add(report.InTime, with.Good+with.Rejected)
	p.Add(report.GoodputWithout, without.Good)
}
