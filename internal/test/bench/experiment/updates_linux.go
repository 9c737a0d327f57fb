package experiment

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
)

// updates measures a row written in a transaction of its own: alone, with an invalidation after it, and
// with intent and fence.
func updates(ctx context.Context, b *Bench) {
	s := b.source(ctx)
	var all, shard []uint32
	for row := range b.Scale.Rows {
		all = append(all, row)
		if s.cluster.Shard(key(row)) == s.cluster.Shard(key(0)) {
			shard = append(shard, row)
		}
	}
	for _, n := range b.Scale.Writers {
		s.writing(ctx, s.levels(), report.AnyRow, n, all)
	}
	most := b.Scale.Writers[len(b.Scale.Writers)-1]
	s.writing(ctx, s.levels(), report.OneShard, most, shard)
	s.writing(ctx, s.levels(), report.OneRow, most, []uint32{0})
	levels := s.pgxLevels(ctx, most)
	for _, name := range []string{report.AnyRowPgx, report.AnyRowBatch, report.AnyRowExec} {
		for _, n := range b.Scale.Writers {
			s.writing(ctx, levels[name], name, n, all)
		}
	}
	s.writing(ctx, levels[report.AnyRowAuto], report.AnyRowAuto, b.Scale.Writers[len(b.Scale.Writers)/2], all)
}

// writing measures the levels in turn.
func (s *source) writing(ctx context.Context, levels []level, name string, writers int, rows []uint32) {
	points := make([]report.Point, len(levels))
	for range s.b.Scale.Rounds {
		for i, l := range levels {
			p := &points[i]
			p.Case, p.X, p.Server = name, float64(writers), l.name
			write := func(ctx context.Context, r *rand.Rand) error { return l.update(ctx, rows[r.IntN(len(rows))]) }
			must(crew(ctx, writers, s.b.Scale.Warm, write))
			var h load.Histogram
			seconds, used, wal := s.measured(ctx, p, func() { h = must(crew(ctx, writers, s.b.Scale.Measure, write)) })
			n := float64(h.TotalCount())
			p.Add(report.KeysPerSecond, n/seconds)
			p.Add(report.CPU, micros(used)/n)
			p.Add(report.WAL, wal/n)
			percentiles(p, h)
		}
	}
	s.b.add(points...)
}

const (
	stormReaders = 16
	stormWriters = 8
	stormZipf    = 1.1 // popularity with readers and writers alike
	stormShare   = 0.5 // of the updates that the writers reach at the intent level
)

// storm measures reads through the cache while the same rows are written, equally often at each level.
func storm(ctx context.Context, b *Bench) {
	s := b.source(ctx)
	levels := append([]level{{name: report.NoWriters}}, s.levels()[1:]...) // after a bare UPDATE, reads would be stale
	s.fill(ctx)
	_, most := s.readAndWrite(ctx, levels[2], 0, b.Scale.Measure)
	rate := stormShare * float64(most) / b.Scale.Measure.Seconds()
	points := make([]report.Point, len(levels))
	for range b.Scale.Rounds {
		for i, l := range levels {
			s.fill(ctx)
			s.readAndWrite(ctx, l, rate, b.Scale.Warm)
			var reads load.Histogram
			var written int64
			p, before := &points[i], s.client.Stats()
			p.Case, p.Server = report.Storm, l.name
			seconds, _, _ := s.measured(ctx, p, func() { reads, written = s.readAndWrite(ctx, l, rate, 2*b.Scale.Measure) })
			after, n := s.client.Stats(), float64(reads.TotalCount())
			p.Add(report.KeysPerSecond, n/seconds)
			p.Add(report.Written, float64(written)/seconds)
			p.Add(report.Hits, float64(after.Hits-before.Hits)/n)
			p.Add(report.Loads, float64(after.Loads-before.Loads)/seconds)
			percentiles(p, reads)
		}
	}
	b.add(points...)
}

// readAndWrite runs readers and writers. rate is that of all writers together; 0: as often as they can.
func (s *source) readAndWrite(ctx context.Context, l level, rate float64, d time.Duration) (reads load.Histogram, written int64) {
	var (
		writers  sync.WaitGroup
		due      atomic.Int64
		began    = time.Now()
		writeErr error
	)
	row := func(r *rand.Rand) uint32 {
		return uint32(rand.NewZipf(r, stormZipf, 1, uint64(s.b.Scale.Rows-1)).Uint64())
	}
	if l.update != nil {
		writers.Go(func() {
			var done load.Histogram
			done, writeErr = crew(ctx, stormWriters, d, func(ctx context.Context, r *rand.Rand) error {
				if rate > 0 {
					at := began.Add(time.Duration(float64(due.Add(1)) / rate * float64(time.Second)))
					if nap.Sleep(ctx, time.Until(at)) != nil {
						return ctx.Err()
					}
				}
				return l.update(ctx, row(r))
			})
			written = done.TotalCount()
		})
	}
	read := s.fence.Loader(s.load)
	reads, err := crew(ctx, stormReaders, d, func(ctx context.Context, r *rand.Rand) error {
		_, err := s.client.Get(ctx, key(row(r)), read)
		return err
	})
	writers.Wait()
	ok(errors.Join(err, writeErr))
	return reads, written
}

// fill loads every row into the cache.
func (s *source) fill(ctx context.Context) {
	var keys []string
	for row := range s.b.Scale.Rows {
		keys = append(keys, key(row))
	}
	for some := range slices.Chunk(keys, 500) {
		must(s.client.GetMulti(ctx, some, func(ctx context.Context, keys []string) (map[string]client.Value, error) {
			found := make(map[string]client.Value, len(keys))
			return found, s.fence.Read(ctx, func(tx sqlfence.Tx) (err error) {
				for _, key := range keys {
					if found[key], err = s.load(ctx, tx, key); err != nil {
						return err
					}
				}
				return nil
			})
		}))
	}
}
