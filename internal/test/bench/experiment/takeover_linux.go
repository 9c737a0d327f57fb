package experiment

import (
	"context"
	"log/slog"
	"strconv"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/paced"
	"github.com/leasecache/leasecache/server/admin/api"
)

// takeover loses one node of a new cluster for each case. All is served when the last update that was held up has ended.
func takeover(ctx context.Context, b *Bench) {
	for _, ttl := range []time.Duration{3 * time.Second, time.Second} {
		for _, c := range []struct {
			name   string
			signal syscall.Signal
			leader bool
		}{
			{"a node is killed", syscall.SIGKILL, false},
			{"a node hangs", syscall.SIGSTOP, false},
			{"the leader is killed", syscall.SIGKILL, true},
			{"the leader hangs", syscall.SIGSTOP, true},
		} {
			nodes := b.cluster(ctx, b.Kinds[0], b.Scale.Shards, 64*mib, "--session-ttl", ttl.String())
			app := must(client.New(client.Options{
				Addrs: []string{nodes[0].Addr, nodes[1].Addr, nodes[2].Addr}, Fencer: paced.Fence{}, Logger: slog.New(slog.DiscardHandler),
			}))
			b.ends = append(b.ends, app.Close)
			ok(paced.Warm(ctx, app))
			var all api.Nodes
			ok(nodes[0].Admin(ctx, api.PathNodes, nil, &all))
			victim := must(strconv.Atoi(all.Leader))
			if !c.leader {
				victim = (victim + 1) % len(nodes)
			}
			ok(nodes[victim].Signal(c.signal))
			p := report.Point{Case: c.name, X: ttl.Seconds(), Server: nodes[0].Name}
			addOutage(&p, paced.Run(ctx, app, ttl+4*time.Second))
			b.add(p)
			ok(b.end())
		}
	}
}

func addOutage(p *report.Point, calls []paced.Call) {
	var failed, worst float64
	var longest, served time.Duration
	reads, affected := make(map[time.Duration]float64), make(map[time.Duration]float64) // by second
	for _, c := range calls {
		second := c.Began.Truncate(time.Second)
		switch {
		case !c.Update:
			reads[second]++
			if c.Affected() {
				affected[second]++
			}
		case c.Affected():
			longest, served = max(longest, c.Took), max(served, c.Began+c.Took)
			if c.Err != nil {
				failed++
			}
		}
	}
	for second, n := range affected {
		worst = max(worst, n/reads[second])
	}
	p.Add(report.Failed, failed)
	p.Add(report.Max, micros(longest))
	p.Add(report.Took, micros(served))
	p.Add(report.Affected, worst)
}
