package report

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var tested = []Server{
	{Name: "leasecached", Family: "leasecached", Version: "0.9.0-dev"},
	{Name: "memcached 1.6.18", Family: "memcached", Version: "1.6.18"},
	{Name: "memcached 1.6.45", Family: "memcached", Version: "1.6.45"},
	{Name: "redis 7.0.15", Family: "redis", Version: "7.0.15"},
}

var compared = []string{Get50, Get1000, Pipelined, Multiget, MetaPiped, Set50, SetPiped}

// made returns a run in which every measure of our server is 1 and 3 in turn, for six rounds. Those of rivals are multiples of that.
func made(experiment string, cases []string, xs []float64) *Run {
	r := &Run{
		Experiment: experiment, Mode: "quick", Command: "bench " + experiment, Machine: "two cores",
		Began: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Seconds: 7, Servers: tested,
	}
	for _, c := range cases {
		for _, x := range xs {
			for i, s := range tested {
				r.Points = append(r.Points, point(c, x, s.Name, float64(i+1)))
			}
		}
	}
	return r
}

func point(c string, x float64, server string, times float64) Point {
	p := Point{Case: c, X: x, Server: server}
	for _, m := range []string{
		KeysPerSecond, CPU, Busy, Foreign, LoadForeign, P50,
		P99, P999, Max, Rate, Kept, Late, RSS, Overhead,
		Limit, Items, Held, Refused, Closed, Lost, Collections,
		PauseMax, PauseP50, Hits, Postgres, WAL, Loads, Written,
		Cached, Awaited, Fencing, Filling, Unfenced,
		OnDisk, FromDevice, Stopping, Took, HitsBefore, HitsWorst, Failed, Moved, P99Before,
		Capacity, Goodput, GoodputWithout, InTime, Affected,
	} {
		for range 3 {
			p.Add(m, times)
			p.Add(m, 3*times)
		}
	}
	return p
}

func everything() []*Run {
	zero := []float64{0}
	crowd := made(Crowds, []string{"10 × idle", Idling}, zero)
	head := made(Headline, compared, zero)
	for _, s := range tested {
		crowd.Points = append(crowd.Points, point("10 × idle", 0, s.Name+", "+NoCrowd, 1))
	}
	for name, times := range map[string]float64{ThreeNodes: 2.5, NoRing: 1.5, WithLease: 1.05} {
		head.Points = append(head.Points, point(Get50, 0, "leasecached, "+name, times))
	}
	written, stormy, dead := made(Updates, nil, nil), made(Storm, nil, nil), made(Deaths, nil, nil)
	for i, way := range []string{Bare, AtLease, AtIntent} {
		written.Points = append(written.Points, point(AnyRow, 1, way, float64(4-i)), point(AnyRow, 8, way, float64(4-i)))
	}
	for _, name := range []string{NoWriters, AtLease, AtIntent} {
		stormy.Points = append(stormy.Points, point(Storm, 0, name, 1))
	}
	for _, c := range []string{WithFencer, NoFencer} {
		dead.Points = append(dead.Points, point(c, 5, AtIntent, 1))
	}
	tier := made(TierOn, nil, nil)
	tier.Points = []Point{point(Get50, 0, NoTier, 1), point(Get50, 0, WithTier, 1.03)}
	secure := made(TLS, []string{Pipelined}, zero)
	secure.Points = append(secure.Points, point(Pipelined, 0, "leasecached, "+WithTLS, 1.6))
	return []*Run{
		head,
		made(Latency, []string{OwnLoad, SameLoad}, []float64{0.5, 0.8}),
		made(Quiet, []string{Quiet}, []float64{200, 3000}), crowd, secure, made(Overload, []string{Overload}, zero),
		made(Memory, []string{Memory}, []float64{100, 1000}),
		made(Full, []string{Full}, []float64{1e6, 1e7}),
		made(Share, []string{Share}, []float64{1000}),
		made(Shift, []string{"1. values of 100 B"}, []float64{1}),
		made(Pauses, []string{Pauses}, []float64{10240}),
		made(EqualRSS, []string{"Zipf 0.9"}, zero),
		tier, made(DiskHits, []string{Device}, zero), made(Tenfold, []string{WithTier}, zero),
		made(Restart, []string{CleanStop, Killed}, zero), made(Rolling, []string{Rolling}, zero), made(Move, []string{Sender}, zero),
		written, stormy, dead,
		made(Takeover, []string{"a node is killed"}, []float64{1, 3}), made(Large, []string{"get", "set"}, []float64{1e4, 1e5, 1e6}),
	}
}

func TestPageShowsEveryExperiment(t *testing.T) {
	runs := everything()
	require.Len(t, runs, len(sections))
	text := render(runs)
	for _, s := range sections {
		require.Equal(t, 1, strings.Count(text, "\n## "+s.title+"\n"))
		require.Contains(t, text, "\n\n`"+s.experiment+"` (0.9.0 on two cores):\n", "each has its name for -run, its release and its processor")
	}
	require.NotContains(t, text, "NaN")
	require.NotContains(t, text, "Inf")
	for _, table := range regexp.MustCompile(`(?m)(^\|.*\n)+`).FindAllString(text, -1) {
		rows := strings.Split(strings.TrimSpace(table), "\n")
		for _, row := range rows {
			require.Equal(t, strings.Count(rows[0], "|"), strings.Count(row, "|"), table)
		}
	}
}

func TestAWorkloadWithMoreMemoryThanTheRivalIsNotCompared(t *testing.T) {
	r := made(EqualRSS, []string{"Zipf 0.9"}, []float64{0})
	r.Points = append(r.Points, point("Zipf 1.2", 0, "leasecached", 20<<20), point("Zipf 1.2", 0, "memcached 1.6.45", 15<<20))
	text := render([]*Run{r})
	require.Contains(t, text, "Over 1 workloads")
	require.Contains(t, text, "*Zipf 1.2* is not among them: memcached 1.6.45 used 30 MiB there, and leasecached 40 MiB")
}

func TestFiguresOnThePage(t *testing.T) {
	text := render(everything())
	for _, want := range []string{
		"| leasecached | memcached 1.6.18 | memcached 1.6.45 | redis 7.0.15 | leasecached, three nodes |",
		"| get, 50 connections | 2.00 | 4.00, **2.00** (2.00–2.00) | 6.00, **3.00** (3.00–3.00) | 8.00, **4.00** (4.00–4.00) | 5.00, **2.50** (2.50–2.50) |",
		"| get, 50 connections | **1.50** (1.50–1.50) | **1.05** (1.05–1.05), no clear difference |",
		"| load | leasecached | memcached 1.6.45 | redis 7.0.15 |",
		"| 200 | 2.0 | 4.0, **2.00** (2.00–2.00) | ",
		"**1.03** (1.03–1.03) times the CPU time",
		"| get, 16 pipelined | **1.60** (1.60–1.60) |\n",
		"memcached 1.6.45 is -400.0 percentage points",
		"| any row | 1, 8 | 8, 8 | 0.75, 0.75 | 0.50, 0.50 |",
		"of the server core during `headline`",
		"quick runs",
	} {
		require.Contains(t, text, want)
	}
}

func TestOneStallDoesNotDecideThePauses(t *testing.T) {
	of := func(server string, late float64, tails ...float64) Point {
		values := map[string][]float64{P999: tails, P99: {400}, Late: {late}, PauseMax: {860}}
		return Point{Case: Pauses, X: 64, Server: server, Values: values}
	}
	var w writer
	pauses(&w, &Run{Servers: tested, Points: []Point{
		of(tested[0].Name, 0, 2200, 28000, 2400, 2300, 2500),
		of(tested[1].Name, 200, 2600, 2000, 1800, 34000, 2100),
	}})
	require.Contains(t, w.String(), "| 64 MiB held | 2.4 (2.2–28.0) | 2.1 (1.8–34.0) †, no clear difference |\n")
	require.Contains(t, w.String(), "longest pause is 860 µs with 64 MiB held.")
}

// A machine without rivals, and a run of one experiment, make a page, too.
func TestPageOfLittle(t *testing.T) {
	alone := made(Headline, compared, []float64{0})
	alone.Servers, alone.Missing = alone.Servers[:1], []string{"memcached", "redis"}
	text := render([]*Run{alone})
	require.Contains(t, text, "**memcached was not installed**")
	require.NotContains(t, text, "NaN")
	require.Contains(t, render(nil), "# Benchmarks")
}

// The page and the README that are in the repository are made of the results that are.
func TestCommittedPageIsThatOfItsResults(t *testing.T) {
	const docs = "../../../../docs/reference"
	const remedy = "go run ./internal/test/bench -render"
	all, err := readResults(docs)
	require.NoError(t, err)
	for _, p := range all.panels() {
		require.Positive(t, p.bars()[0].value, "the chart lacks a result: %s", p.title)
	}
	for name, want := range all.files() {
		got, err := os.ReadFile(filepath.Join(docs, name))
		require.NoError(t, err)
		require.Equal(t, want, string(got), remedy)
		require.NotContains(t, want, "an unknown ", "%s: a stored result lacks its release or its processor", name)
	}
	got, err := os.ReadFile(filepath.Join(docs, "../../README.md"))
	require.NoError(t, err)
	want, err := readme(string(got), all)
	require.NoError(t, err)
	require.Equal(t, want, string(got), remedy)
}
