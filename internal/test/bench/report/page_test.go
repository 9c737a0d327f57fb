package report

import (
	"encoding/xml"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var tested = []Server{
	{Name: "leasecached", Family: "leasecached", Version: "dev"},
	{Name: "memcached 1.6.18", Family: "memcached", Version: "1.6.18"},
	{Name: "memcached 1.6.45", Family: "memcached", Version: "1.6.45"},
	{Name: "redis 7.0.15", Family: "redis", Version: "7.0.15"},
}

var compared = []string{Get50, Get1000, Pipelined, Multiget, MetaPiped, Set50, SetPiped}

// made returns a run in which every measure of our server is 1 in its first round
// and 3 in its second, and those of rivals are twice and six times that.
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
		Capacity, Goodput, GoodputWithout, InTime,
	} {
		p.Add(m, times)
		p.Add(m, 3*times)
	}
	return p
}

func everything() []*Run {
	zero := []float64{0}
	hot := made(HotKey, nil, nil)
	crowd := made(Crowds, []string{"10 × idle", Idling}, zero)
	head := made(Headline, compared, zero)
	for _, s := range tested {
		hot.Points = append(hot.Points, point(HotKey, 0, s.Name+", "+OneKey, 1), point(HotKey, 0, s.Name+", "+ManyKeys, 2))
		crowd.Points = append(crowd.Points, point("10 × idle", 0, s.Name+", "+NoCrowd, 1))
	}
	for _, c := range []string{Lease50, LeasePipe} {
		head.Points = append(head.Points, point(c, 0, "leasecached get", 1), point(c, 0, "leasecached lg", 1))
	}
	written, stormy, dead := made(Updates, nil, nil), made(Storm, nil, nil), made(Deaths, nil, nil)
	for i, way := range ways {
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
		made(Curves, []string{ByConns, ByDepth, BySize, ByMix}, []float64{0.5, 16, 65536}),
		made(Latency, []string{OwnLoad, SameLoad}, []float64{0.5, 0.8}),
		hot, crowd, secure, made(Overload, []string{Overload}, zero),
		made(Memory, []string{Memory}, []float64{100, 1000}),
		made(Full, []string{Full}, []float64{1e6, 1e7}),
		made(Shift, []string{"1. values of 100 B"}, []float64{1}),
		made(Pauses, []string{Pauses}, []float64{10240}),
		made(EqualRSS, []string{"Zipf 0.9"}, zero),
		tier, made(DiskHits, []string{Device}, zero), made(Tenfold, []string{WithTier}, zero),
		made(Restart, []string{CleanStop, Killed}, zero), made(Rolling, []string{Rolling}, zero), made(Move, []string{Sender}, zero),
		written, stormy, dead,
	}
}

var imageLink = regexp.MustCompile(`!\[[^\]]*\]\(([^)]*)\)`)

func TestPageShowsEveryExperiment(t *testing.T) {
	runs := everything()
	require.Len(t, runs, len(sections))
	files := rendered(t, runs)
	text := string(files[Name])
	for _, s := range sections {
		require.Contains(t, text, "\n## "+s.title+"\n")
		require.Contains(t, text, "Measured 2026-01-02 in 7 s by `bench "+s.experiment+"`", "each names its command")
	}
	require.NotContains(t, text, "NaN")
	require.NotContains(t, text, "Inf")
	linked := map[string]bool{Name: true}
	for _, m := range imageLink.FindAllStringSubmatch(text, -1) {
		require.Contains(t, files, m[1])
		linked[m[1]] = true
	}
	require.Len(t, linked, len(files), "every plot is on the page")
	for _, table := range regexp.MustCompile(`(?m)(^\|.*\n)+`).FindAllString(text, -1) {
		rows := strings.Split(strings.TrimSpace(table), "\n")
		for _, row := range rows {
			require.Equal(t, strings.Count(rows[0], "|"), strings.Count(row, "|"), table)
		}
	}
}

func TestRatiosAndGoals(t *testing.T) {
	text := string(rendered(t, everything())[Name])
	for _, want := range []string{
		"| get, 16 pipelined | 2.00 | 4.00, **2.00** (2.00–2.00) ✗ ≥ 6 | 6.00, **3.00** (3.00–3.00) ✓ ≥ 1.4 |",
		"| lg beside get, 50 connections | 2.00 | 2.00 | **1.00** (1.00–1.00) ✓ ≥ 0.97 |",
		"| leasecached | 2.0 ✓ ≤ 30 |",
		"| **0.50** (0.50–0.50) ✗ ≥ 1 |",
		"| 2.000 | 2.060 | **0.97** (0.97–0.97) ✗ ≥ 0.98 |",
		"| 2.00 | 3.20 | **1.60** (1.60–1.60) ✗ ≤ 1.5 |",
		"| 100 % ✓ ≥ 80 % |",
		"| sender | 2 B | 1 ✗ ≥ 200 |",
		"| -400.00 ✗ > 0 |",
		"| 8, any row | 8 | ",
		" | 6, **0.75** (0.75–0.75) | ",
		" goals are reached. Missed: get, 16 pipelined, memcached 1.6.18; ",
		"quick runs",
	} {
		require.Contains(t, text, want)
	}
}

func rendered(t *testing.T, runs []*Run) map[string][]byte {
	files, err := render(runs)
	require.NoError(t, err)
	return files
}

// A machine without rivals, and a run of one experiment, make a page, too.
func TestPageOfLittle(t *testing.T) {
	alone := made(Headline, compared, []float64{0})
	alone.Servers, alone.Missing = alone.Servers[:1], []string{"memcached", "redis"}
	files := rendered(t, []*Run{alone})
	text := string(files[Name])
	require.Contains(t, text, "**memcached was not installed**")
	require.NotContains(t, text, "NaN")
	require.Contains(t, string(rendered(t, nil)[Name]), "# Benchmarks")
}

// Readers with a light and with a dark scheme see the plot in colours of theirs.
func TestPlotsFollowTheScheme(t *testing.T) {
	p := &plot{title: "keys & values", x: "x", places: []string{"1", "2", "3"}, names: []string{"a", "b"},
		values: [][]float64{{1, math.NaN(), 300}, {0, 2, 5}}}
	image, err := p.svg()
	require.NoError(t, err)
	text := string(image)
	require.NoError(t, xml.Unmarshal(image, &struct{}{}))
	require.Contains(t, text, "prefers-color-scheme:dark")
	require.Contains(t, text, "var(--c4)")
	require.NotContains(t, text, "rgb(")
	require.NotContains(t, text, "NaN")
	_, err = (&plot{}).svg()
	require.Error(t, err)
}

// The page that is in the repository is made of the results that are.
func TestCommittedPageIsThatOfItsResults(t *testing.T) {
	const docs = "../../../../docs/reference"
	runs, err := Read(filepath.Join(docs, Dir))
	require.NoError(t, err)
	if len(runs) == 0 {
		require.NoFileExists(t, filepath.Join(docs, Name))
		return // nothing was measured yet
	}
	for name, want := range rendered(t, runs) {
		got, err := os.ReadFile(filepath.Join(docs, name))
		require.NoError(t, err)
		require.Equal(t, string(want), string(got), fmt.Sprintf("docs/reference/%s: go run ./internal/test/bench -render", name))
	}
}
