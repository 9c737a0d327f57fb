package experiment

import (
	"context"
	"errors"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

// tiny is all experiments in some seconds: it shows that they run and give complete
// results, not what they find.
func tiny() Scale {
	large := demand{"large values", 0.7, func(_ *requests, _ int, rank uint32) load.Request {
		return load.Request{Key: rank, Size: 32_000}
	}}
	return Scale{
		Items: 500, ValueSize: 100, Shards: 4, Rounds: 1, Warm: time.Millisecond, Measure: 5 * time.Millisecond,
		FewRounds: 1, ShortMeasure: 5 * time.Millisecond,
		Loads: []float64{0.5}, Own: []float64{0.5}, Open: 20 * time.Millisecond,
		CrowdPart: 100, MemoryItems: 2000, MemoryBytes: mib, MemorySizes: []uint32{100},
		FullItems: []uint32{10_000}, ShareSizes: []uint32{10_000}, ShiftLimit: 16 * mib, ShiftSizes: []uint32{10_000, 30_000}, Held: []int64{mib},
		PauseRounds: 1, RSSKeys: 10_000, RSSLength: 10_000, Demands: []demand{large},
		LargeSizes: []uint32{5000}, Rows: 500, Writers: []int{2},
		Intents: []time.Duration{200 * time.Millisecond}, Deaths: 2, Unfenced: 10 * time.Millisecond,
	}
}

func TestEveryExperimentRuns(t *testing.T) {
	process.NeedsTime(t)
	program := t.TempDir() + "/leasecached"
	build := exec.Command("go", "build", "-o", program, "github.com/leasecache/leasecache/cmd/leasecached")
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))
	ours, err := target.Find(target.Leasecached, program)
	require.NoError(t, err)
	kinds := []*target.Kind{ours}
	if k, err := target.Find(target.Memcached, "memcached"); err == nil {
		kinds = append(kinds, k)
	} else {
		t.Log("memcached is not installed: leasecached alone")
	}
	// Those with a database wait for the disk, and the others meanwhile use the processor.
	runs := make([]*report.Run, len(All))
	withDatabase := slices.IndexFunc(All, func(e Experiment) bool { return e.Name == report.Updates })
	t.Run("all", func(t *testing.T) {
		for from, to := range map[int]int{0: withDatabase, withDatabase: len(All)} {
			t.Run(All[from].Name, func(t *testing.T) {
				t.Parallel()
				b := &Bench{Kinds: kinds, Scale: tiny(), Log: t.Logf}
				defer func() { require.NoError(t, b.Close()) }()
				for i := from; i < to; i++ {
					runs[i] = complete(t, b, All[i])
				}
			})
		}
	})
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, report.Dir), 0o755))
	for _, r := range runs {
		if r != nil {
			require.NoError(t, r.Write(filepath.Join(dir, report.Dir)))
		}
	}
	require.NoError(t, report.Render(dir))
	page, err := os.ReadFile(filepath.Join(dir, report.ServersPage))
	require.NoError(t, err)
	require.NotContains(t, string(page), "NaN")
}

// complete runs an experiment and checks that its results are numbers that can be stored;
// nil if there is no database for it, or if it takes seconds at any scale, to fill a disk or to move values between nodes.
func complete(t *testing.T, b *Bench, e Experiment) *report.Run {
	if slices.Contains([]string{report.TierOn, report.DiskHits, report.Tenfold, report.Restart, report.Rolling, report.Move, report.Takeover}, e.Name) {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	began := time.Now()
	points, err := e.Run(ctx, b)
	if errors.Is(err, database.ErrNotInstalled) && !database.Postgres.Wanted(t) {
		return nil
	}
	require.NoError(t, err, e.Name)
	t.Logf("%s took %v", e.Name, time.Since(began))
	r := &report.Run{Experiment: e.Name, Points: points}
	for _, k := range b.Kinds {
		r.Servers = append(r.Servers, report.Server{Name: k.Name, Family: string(k.Family), Version: k.Version})
	}
	if len(b.Kinds) > 1 || e.Name != report.EqualRSS {
		require.NotEmpty(t, r.Points, e.Name)
	}
	for _, p := range r.Points {
		for measure, rounds := range p.Values {
			for _, v := range rounds {
				require.False(t, math.IsNaN(v) || math.IsInf(v, 0), "%s, %s, %s: %s", e.Name, p.Case, p.Server, measure)
			}
		}
	}
	return r
}

func TestExperimentsEndWithTheirContext(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	b := &Bench{Kinds: []*target.Kind{{Name: "sleep", Path: "/bin/sleep"}}, Scale: tiny(), Log: t.Logf}
	for _, e := range All {
		_, err := e.Run(ctx, b)
		if e.Name != report.EqualRSS { // there is no memcached to be equal to
			require.ErrorIs(t, err, context.Canceled, e.Name)
		}
	}
}

func TestPausesAreTheFirstAndThirdPart(t *testing.T) {
	const log = `time=2026 level=WARN msg="gc 1 @"
gc 1 @0.004s 3%: 0.018+1.2+0.003 ms clock, 0.018+0.30/0.5/0+0.003 ms cpu, 4->4->1 MB, 4 MB goal, 0 MB stacks, 0 MB globals, 1 P
scvg: something
gc 12 @13.456s 0%: 0.5+20+1 ms clock, 0.5+0/0/0+1 ms cpu, 4->4->1 MB, 4 MB goal, 0 MB stacks, 0 MB globals, 1 P (forced)
`
	require.Equal(t, []time.Duration{21 * time.Microsecond, 1500 * time.Microsecond}, pausesIn(log))
	require.Empty(t, pausesIn(""))
}

// Every server gets the same requests, and a key always has the same size.
func TestRequestsAreTheSameInEveryRun(t *testing.T) {
	for _, d := range demands {
		all := d.requests(2000, 20_000)
		require.Equal(t, all, d.requests(2000, 20_000), d.name)
		sizes := map[uint32]uint32{}
		popular := 0
		for _, r := range all {
			if size, seen := sizes[r.Key]; seen {
				require.Equal(t, size, r.Size, "%s: key %d", d.name, r.Key)
			}
			sizes[r.Key] = r.Size
			if r.Key%2000 < 20 {
				popular++
			}
		}
		require.Greater(t, popular, 20_000/100*3, "%s: one key in a hundred gets more than its share", d.name)
	}
}
