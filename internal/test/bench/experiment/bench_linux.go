// Package experiment has the experiments: how each one uses servers, load and database.
package experiment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
	"github.com/leasecache/leasecache/internal/test/database"
)

// Bench is what all experiments share.
type Bench struct {
	Cores target.Cores
	Kinds []*target.Kind // the first is this tree's leasecached
	Scale Scale
	Log   func(format string, args ...any)

	points   []report.Point
	servers  []*target.Server // of the running experiment
	ends     []func() error   // what else it has to stop
	postgres *database.Server // nil until an experiment needs it
}

// Experiment measures one thing.
type Experiment struct {
	Name    string
	Alone   bool // without rivals
	measure func(context.Context, *Bench)
}

// All are the experiments, in the order of the page.
var All = []Experiment{
	{report.Headline, false, headline},
	{report.Large, false, largeValues},
	{report.Latency, false, latency},
	{report.Quiet, false, quiet},
	{report.Crowds, false, crowds},
	{report.TLS, false, tlsCost},
	{report.Overload, true, overload},
	{report.Memory, false, memory},
	{report.Full, true, full},
	{report.Share, false, valueShare},
	{report.Shift, false, shift},
	{report.Pauses, false, pauses},
	{report.EqualRSS, false, equalRSS},
	{report.TierOn, true, tierOn},
	{report.DiskHits, true, diskHits},
	{report.Tenfold, false, tenfold},
	{report.Restart, true, restart},
	{report.Rolling, true, rolling},
	{report.Move, true, move},
	{report.Takeover, true, takeover},
	{report.Updates, true, updates},
	{report.Storm, true, storm},
	{report.Deaths, true, deaths},
}

// Run measures, and stops what the experiment started.
func (e Experiment) Run(ctx context.Context, b *Bench) (points []report.Point, err error) {
	defer func() {
		if p := recover(); p != nil {
			f, expected := p.(failure)
			if !expected {
				panic(p)
			}
			for err = f.error; len(b.servers) > 0 && ctx.Err() == nil; b.servers = b.servers[1:] {
				err = b.servers[0].Explain(err)
			}
		}
		err = errors.Join(err, b.end())
	}()
	b.points = nil
	e.measure(ctx, b)
	return b.points, nil
}

// failure ends an experiment: Run returns the error. Goroutines of an experiment return their errors.
type failure struct{ error }

func ok(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](v T, err error) T {
	ok(err)
	return v
}

// Close stops the database.
func (b *Bench) Close() error {
	if b.postgres == nil {
		return nil
	}
	return b.postgres.Stop()
}

// end stops what the experiment has started.
func (b *Bench) end() error {
	var errs []error
	for _, end := range slices.Backward(b.ends) {
		errs = append(errs, end())
	}
	b.ends, b.servers = nil, nil
	return errors.Join(errs...)
}

// add stores and logs points.
func (b *Bench) add(points ...report.Point) {
	b.points = append(b.points, points...)
	for _, p := range points {
		line := fmt.Sprintf("  %s %g, %s:", p.Case, p.X, p.Server)
		for _, m := range []string{
			report.KeysPerSecond, report.CPU, report.Busy, report.P50, report.P99, report.RSS, report.Overhead,
			report.Items, report.Held, report.Refused, report.Hits, report.WAL, report.Written, report.Loads, report.Cached, report.Fencing,
		} {
			if len(p.Values[m]) > 0 {
				line += fmt.Sprintf(" %s %g", m, p.Median(m))
			}
		}
		b.Log("%s", strings.TrimSuffix(line, ":"))
	}
}

// start starts a server, which ends with the experiment at the latest.
func (b *Bench) start(ctx context.Context, k *target.Kind, o target.Options) *target.Server {
	ok(ctx.Err())
	o.Conns = 12_000
	if !o.Notes {
		o.Core = b.Cores.Server
	}
	s := must(k.Start(ctx, o))
	b.servers, b.ends = append(b.servers, s), append(b.ends, s.Stop)
	return s
}

// startAll starts a server of every kind with n items in it. Those that wait for their turn use next
// to nothing: the page shows what others used of the core.
func (b *Bench) startAll(ctx context.Context, n, size uint32) []*target.Server {
	var all []*target.Server
	for _, k := range b.Kinds {
		s := b.start(ctx, k, target.Options{Memory: roomFor(n, size)})
		fill(s, load.Workload{Keys: n, Size: size})
		all = append(all, s)
	}
	return all
}

// roomFor is a memory limit with which no server evicts any of n items.
func roomFor(n, size uint32) int64 { return max(1024*mib, 2*int64(n)*(int64(size)+150)) }

// fill stores every key of a workload once.
func fill(s *target.Server, w load.Workload) load.Result {
	w.Dialect, w.InTurn, w.Sets = s.Dialect(), true, 1
	w.Conns, w.Depth = 4, 32
	if w.Size > 4096 {
		w.Depth = 4
	}
	g := must(load.New(s.Addr, w))
	defer g.Close()
	return must(g.RunKeys(int(w.Keys)))
}

// usage is the CPU time that was used up to a moment.
type usage struct {
	at                   time.Time
	server, load         time.Duration // by the measured server, and by this process and those beside it
	serverCore, loadCore time.Duration // by all processes
}

func (b *Bench) usage(server time.Duration, beside ...*target.Server) usage {
	u := usage{at: time.Now(), server: server, load: must(target.CPU(os.Getpid()))}
	for _, s := range beside {
		u.load += must(s.CPU())
	}
	u.serverCore, u.loadCore = must(target.Busy(b.Cores.Server)), must(target.Busy(b.Cores.Load))
	return u
}

// since adds the shares of the cores that were used from then on, and returns the time.
func (u usage) since(p *report.Point, from usage) time.Duration {
	d := u.at.Sub(from.at)
	server := u.server - from.server
	p.Add(report.Busy, share(server, d))
	p.Add(report.Foreign, max(0, share(u.serverCore-from.serverCore-server, d)))
	p.Add(report.LoadForeign, max(0, share(u.loadCore-from.loadCore-(u.load-from.load), d)))
	return d
}

func micros(d time.Duration) float64 { return float64(d) / 1e3 }

func share(part, of time.Duration) float64 { return float64(part) / float64(of) }

// entry is one workload on one server, under the name that it has on the page.
type entry struct {
	label string
	s     *target.Server
	peers []*target.Server // the other nodes of its cluster
	w     load.Workload
	rate  float64 // requests a second of an open loop; 0: a closed loop
	crowd crowd
}

// cpu is the CPU time that the server and its peers have used.
func (e entry) cpu() time.Duration {
	used := must(e.s.CPU())
	for _, s := range e.peers {
		used += must(s.CPU())
	}
	return used
}

// crowd is a number of connections that do not behave.
type crowd struct {
	habit load.Habit
	size  int
}

func (c crowd) String() string { return fmt.Sprintf("%d × %s", c.size, c.habit) }

// rounds measures the entries in turn, A B C A B C …, for the time d each. It adds a point for each, and returns those.
func (b *Bench) rounds(ctx context.Context, name string, x float64, rounds int, d time.Duration, entries []entry) []report.Point {
	points := make([]report.Point, len(entries))
	for round := range rounds {
		for i, e := range entries {
			ok(ctx.Err())
			points[i].Case, points[i].X, points[i].Server = name, x, e.label
			e.w.Seed = uint64(round)
			b.sample(&points[i], e, d)
		}
	}
	b.add(points...)
	return b.points[len(b.points)-len(points):]
}

// shortRounds spreads the usual time over more rounds, so that a disturbance of the machine meets all entries alike.
func (b *Bench) shortRounds(ctx context.Context, name string, x float64, entries []entry) {
	const split = 3
	b.rounds(ctx, name, x, split*b.Scale.Rounds, b.Scale.Measure/split, entries)
}

// sample measures one entry once.
func (b *Bench) sample(p *report.Point, e entry, d time.Duration) {
	g := must(load.New(e.s.Addr, e.w))
	defer g.Close()
	others := must(g.Annoy(e.s.Addr, e.crowd.habit, e.crowd.size, b.Scale.Items))
	var from usage
	var r load.Result
	warmed := func() { from = b.usage(e.cpu()) }
	if e.rate > 0 {
		r = must(g.RunOpen(e.rate, b.Scale.Warm, d, warmed))
	} else {
		must(g.Run(b.Scale.Warm))
		warmed()
		r = must(g.Run(d))
	}
	to := b.usage(e.cpu())
	to.since(p, from)
	p.Add(report.KeysPerSecond, float64(r.Keys)/r.Elapsed.Seconds())
	p.Add(report.CPU, micros(to.server-from.server)/float64(r.Keys))
	p.Add(report.RSS, float64(must(e.s.RSS())))
	p.Add(report.Closed, float64(others.Closed))
	percentiles(p, r.Latency)
	if e.rate > 0 {
		p.Add(report.Rate, e.rate)
		p.Add(report.P999, micros(r.Latency.Percentile(99.9)))
		p.Add(report.Max, micros(r.Latency.Percentile(100)))
		p.Add(report.Late, micros(r.Late.Percentile(99)))
		p.Add(report.Kept, map[bool]float64{true: 1}[r.Kept])
	}
	if e.w.MayMiss {
		p.Add(report.Lost, float64(r.Misses)/float64(r.Keys))
	}
	if r.Misses > 0 { // evicted for the crowd's replies: the next entry finds all keys again
		fill(e.s, e.w)
	}
	ok(g.Finish())
	ok(g.CheckWritten(e.s.Addr))
}

func percentiles(p *report.Point, h load.Histogram) {
	p.Add(report.P50, micros(h.Percentile(50)))
	p.Add(report.P99, micros(h.Percentile(99)))
}
