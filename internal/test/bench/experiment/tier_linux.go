package experiment

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
)

// rowSize is the size of the values that go to disk or move. memcached keeps those of up to 512 bytes in memory.
const rowSize = 2000

// span requests every so many of the keys from first up to end.
func span(first, end, every, size uint32) iter.Seq[load.Request] {
	return func(yield func(load.Request) bool) {
		for k := first; k < end && yield(load.Request{Key: k, Size: size}); k += every {
		}
	}
}

func hitRatio(r load.Replayed) float64 { return float64(r.Hits) / float64(r.Requests) }

// await polls for a condition.
func await(ctx context.Context, what string, reached func() bool) {
	for began := time.Now(); !reached(); time.Sleep(10 * time.Millisecond) {
		ok(ctx.Err())
		if time.Since(began) > 3*time.Minute {
			ok(fmt.Errorf("timed out waiting for %s", what))
		}
	}
}

// hold stores keys until the server has next to all of them: a tier drops what comes faster than the disk writes.
func hold(ctx context.Context, s *target.Server, keys, size uint32) {
	await(ctx, "the server to hold all keys", func() bool {
		return hitRatio(must(load.Replay(s.Addr, load.Classic, span(0, keys, 1, size), 0))) > 0.9995
	})
}

// tierOn compares hits in memory on two servers with equal stores, one of which also has rows on disk.
func tierOn(ctx context.Context, b *Bench) {
	memory := 2 * b.Scale.TierMemory
	off := b.start(ctx, b.Kinds[0], target.Options{Memory: memory})
	on := b.start(ctx, b.Kinds[0], target.Options{Memory: memory / 3 * 4, Disk: 4 * memory})
	for _, s := range []*target.Server{off, on} {
		hold(ctx, s, b.Scale.Items, b.Scale.ValueSize)
		fill(s, load.Workload{First: b.Scale.Items, Keys: uint32(2 * memory / rowSize), Size: rowSize})
		hold(ctx, s, b.Scale.Items, b.Scale.ValueSize)
	}
	for i, name := range []string{report.Get50, report.Pipelined} {
		w := b.with(load.Workload{Conns: 50, Depth: 16 * i})
		points := b.rounds(ctx, name, 0, b.Scale.TierRounds, b.Scale.ShortMeasure,
			[]entry{{label: report.NoTier, s: off, w: w}, {label: report.WithTier, s: on, w: w}})
		points[1].Add(report.OnDisk, float64(must(on.OnDisk())))
	}
}

// diskHits measures the latency of values on disk.
func diskHits(ctx context.Context, b *Bench) {
	// The host of a virtual machine may count the work of its disk against the machine's cores, and stop the machine for
	// milliseconds if both are busy. A core counts as busy until it has been idle for 200 µs.
	const rate, step = 10_000, 400 * time.Microsecond
	memory := b.Scale.TierMemory
	keys := uint32(10 * memory / rowSize)
	s := b.start(ctx, b.Kinds[0], target.Options{Memory: memory, Disk: 20 * memory})
	hold(ctx, s, keys, rowSize)
	onDisk := 1 - float64(must(s.Items()))/float64(keys)
	seed := uint64(0)
	round := func(p *report.Point) {
		ok(ctx.Err())
		ok(s.CacheFiles(p.Case == report.PageCache))
		seed++
		g := b.connect(s, load.Workload{Conns: 50, Keys: keys, Size: rowSize, Seed: seed, Step: step})
		var read int64
		var from usage
		r := must(g.RunOpen(rate/onDisk, b.Scale.Warm, 2*b.Scale.Measure, func() { from, read = b.usage(must(s.CPU())), must(s.FromDevice()) }))
		to, hits := b.usage(must(s.CPU())), float64(r.Keys)*onDisk
		to.since(p, from)
		p.Add(report.KeysPerSecond, hits/r.Elapsed.Seconds())
		p.Add(report.CPU, micros(to.server-from.server)/hits)
		p.Add(report.FromDevice, float64(must(s.FromDevice())-read)/hits)
		// The hits in memory are taken to be the fastest.
		p.Add(report.P50, micros(r.Latency.Percentile(100-50*onDisk)))
		p.Add(report.P99, micros(r.Latency.Percentile(100-onDisk)))
	}
	// The cases do not alternate, and their first rounds do not count: after the page cache has freed all files, a virtual
	// machine is busy for seconds returning that memory to its host.
	for _, name := range []string{report.PageCache, report.Device} {
		round(&report.Point{Case: name})
		p := report.Point{Case: name, Server: s.Name}
		for range b.Scale.Rounds {
			round(&p)
		}
		b.add(p)
	}
}

// connect returns a generator that ends with the experiment.
func (b *Bench) connect(s *target.Server, w load.Workload) *load.Generator {
	g := must(load.New(s.Addr, w))
	b.ends = append(b.ends, func() error { g.Close(); return nil })
	return g
}

// tenfold measures the hit ratio with ten times as much data as memory. A client sends a get, and a set after a miss. It
// first requests each key once, and then sends as many requests by Zipf's law, of which the last three quarters count. The disk
// has room for twice the data, so the best hit ratio is 100 %. Resident memory is the largest of all samples.
func tenfold(ctx context.Context, b *Bench) {
	memory := b.Scale.TierMemory
	keys := uint32(10 * memory / rowSize)
	requests := slices.Collect(span(0, keys, 1, rowSize))
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(requests), func(i, j int) { requests[i], requests[j] = requests[j], requests[i] })
	requests = append(requests, zipf09.requests(keys, int(keys))...)
	measure := func(k *target.Kind, name string, disk int64) {
		s := b.start(ctx, k, target.Options{Memory: memory, Disk: disk})
		began, rss := time.Now(), int64(0)
		got := must(load.Replay(s.Addr, load.Classic, func(yield func(load.Request) bool) {
			// At full speed a faster server would lose more, by outrunning its disk.
			const step, rate = 256, 50_000
			for i, last := 0, began; i < len(requests) && yield(load.Request{Key: requests[i].Key, Size: rowSize}); i++ {
				if i%step == 0 && disk > 0 {
					time.Sleep(step*time.Second/rate - time.Since(last))
					last = time.Now()
				}
				if i%(100*step) == 0 {
					ok(ctx.Err())
					rss = max(rss, must(s.RSS()))
				}
			}
		}, int(keys+keys/4)))
		p := report.Point{Case: name, Server: k.Name}
		p.Add(report.Hits, hitRatio(got))
		p.Add(report.KeysPerSecond, float64(len(requests))/time.Since(began).Seconds())
		p.Add(report.RSS, float64(rss))
		p.Add(report.Limit, float64(memory))
		p.Add(report.OnDisk, float64(must(s.OnDisk())))
		b.add(p)
		ok(b.end())
	}
	for _, k := range b.Kinds {
		if k.Family != target.Redis {
			measure(k, report.WithTier, 20*memory)
		}
	}
	measure(b.Kinds[0], report.NoTier, 0)
}

// restart measures how soon a node with much on disk serves again. The time counts from the start of the process: until the
// first hit after a clean stop, with no file in the page cache, and until the first miss after a kill. The hit ratios come from
// samples of 5000 keys.
func restart(ctx context.Context, b *Bench) {
	bytes := b.Scale.RestartBytes
	s := b.start(ctx, b.Kinds[0], target.Options{
		Memory: bytes / 10, Disk: bytes / 5 * 6, Notes: true, Core: b.Cores.Server, Flags: []string{"--warm-restart", "15m"},
	})
	awaitReady(ctx, s)
	keys, step := uint32(0), uint32(bytes/rowSize/200)
	await(ctx, "the disk to fill", func() bool {
		fill(s, load.Workload{First: keys, Keys: step, Size: rowSize})
		keys += step
		return must(s.OnDisk()) >= bytes
	})
	// Each sample has other keys, because a read brings them into memory.
	samples := uint32(0)
	sample := func(n uint32) (load.Replayed, error) {
		samples++
		return load.Probe(s.Addr, load.Classic, span(samples, keys, keys/n, rowSize))
	}
	measure := func(name string, by syscall.Signal, rounds int) {
		p := report.Point{Case: name, Server: s.Name}
		for range rounds {
			p.Add(report.OnDisk, float64(must(s.OnDisk())))
			p.Add(report.HitsBefore, hitRatio(must(sample(5000))))
			began := time.Now()
			ok(s.Restart(ctx, by, func() {
				p.Add(report.Stopping, micros(time.Since(began)))
				if by == syscall.SIGTERM { // after a kill, this time would shorten the wait for the old session
					ok(s.CacheFiles(false))
				}
				began = time.Now()
			}))
			await(ctx, "the first hit", func() bool {
				if by == syscall.SIGKILL { // no value is left, and only a store tells whether the node serves
					_, err := load.Replay(s.Addr, load.Classic, span(keys, keys+1, 1, usualSize), 0)
					return served(err)
				}
				return must(sample(10)).Hits > 0
			})
			p.Add(report.Took, micros(time.Since(began)))
			awaitReady(ctx, s)
			p.Add(report.Hits, hitRatio(must(sample(5000))))
		}
		b.add(p)
	}
	measure(report.CleanStop, syscall.SIGTERM, b.Scale.FewRounds)
	measure(report.Killed, syscall.SIGKILL, 1)
}

// served returns false for a SERVER_ERROR. Other errors end the experiment.
func served(err error) bool {
	if !errors.Is(err, load.ErrServer) {
		ok(err)
	}
	return err == nil
}
