package difftest

import (
	"flag"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/stretchr/testify/require"
)

var (
	longer = flag.Duration("difftest.for", usual, "how long streams are compared; if longer than usual, new random ones too")
	seeded = flag.Uint64("difftest.seed", 0, "compare only streams of this seed")
	only   = flag.Int("difftest.round", -1, "compare only this round of the seed")
	many   = flag.Int("difftest.reports", 1, "stop after so many reported differences")
)

const usual = 3 * time.Second

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// seeds returns the seeds of the streams. A usual run always has the same ones.
func seeds() []uint64 {
	switch {
	case *seeded != 0:
		return []uint64{*seeded}
	case *longer > usual:
		return []uint64{1, rand.Uint64N(1 << 32)}
	}
	return []uint64{1, 2}
}

// TestMemcached compares leasecached with the installed memcached, or the one that MEMCACHED names.
func TestMemcached(t *testing.T) {
	process.NeedsInstalled(t, "memcached")
	path := findMemcached(t)
	if path == "" {
		return
	}
	t.Parallel()
	ref := startMemcached(t, path)
	expected := expectedFrom(ref.patch)
	t.Run("streams", func(t *testing.T) {
		t.Parallel()
		compareStreams(t, ref.addr, startLeasecached(t), expected)
	})
	t.Run("timed", func(t *testing.T) {
		t.Parallel()
		compareTimed(t, startMemcached(t, path).addr, startLeasecached(t), expected)
	})
}

// TestReferenceAgainstItself shows that the requests alone determine the compared replies: two equal memcacheds do not
// differ.
func TestReferenceAgainstItself(t *testing.T) {
	process.NeedsInstalled(t, "memcached")
	path := findMemcached(t)
	if path == "" {
		return
	}
	t.Parallel()
	compareStreams(t, startMemcached(t, path).addr, startMemcached(t, path).addr, hidden())
	if *longer > time.Minute {
		compareTimed(t, startMemcached(t, path).addr, startMemcached(t, path).addr, hidden())
	}
}

// The replies do not show which node owns a key.
func TestSeveralNodes(t *testing.T) {
	process.NeedsInstalled(t, "memcached")
	t.Parallel()
	node := process.Options{Flags: []string{"--memory", "512MiB", "--shards", "16"}}
	c := process.StartCluster(t, node, node)
	c.AwaitEven()
	compareStreams(t, startLeasecached(t), c.Listen(0), hidden())
}

// TestVersions compares the memcached that MEMCACHED_OLD names with the reference, to check the table Versions.
func TestVersions(t *testing.T) {
	process.NeedsInstalled(t, "memcached")
	old := os.Getenv("MEMCACHED_OLD")
	if old == "" {
		t.Log("MEMCACHED_OLD is not set: skipping the comparison of two versions of memcached")
		return
	}
	was, is := startMemcached(t, old), startMemcached(t, findMemcached(t))
	require.Less(t, was.patch, contract)
	require.GreaterOrEqual(t, is.patch, contract)
	compareStreams(t, was.addr, is.addr, append(hidden(), Versions...))
}

// compareStreams plays rounds for as long as -difftest.for says.
func compareStreams(t *testing.T, ref, ours string, expected []Difference) {
	seeds := seeds()
	t.Logf("seeds %d", seeds)
	p := NewPair(ref, ours, expected)
	defer p.Close()
	began, reports := time.Now(), 0
	for round := 0; time.Since(began) < *longer && reports < *many; round++ {
		for _, seed := range seeds {
			if *only >= 0 {
				round = *only
			}
			if report(t, p, seed, round, Generate) {
				reports++
			}
		}
		if *only >= 0 {
			break
		}
	}
	took := time.Since(began)
	c := p.Count
	t.Logf("%d rounds, %d steps, %.0f a second, %d bytes of replies, %d steps without an end, %d differences that changed values",
		c.Rounds, c.Steps, float64(c.Steps)/took.Seconds(), c.Bytes, len(c.Silent), c.Parted)
	for _, step := range c.Silent[:min(len(c.Silent), 10)] {
		t.Logf("no end: %s", short(step))
	}
	for _, name := range slices.Sorted(maps.Keys(c.Excused)) {
		t.Logf("%6d times: %s", c.Excused[name], name)
	}
}

// compareTimed plays rounds in which time passes, side by side. They need servers that no other test flushes.
func compareTimed(t *testing.T, ref, ours string, expected []Difference) {
	if *only >= 0 {
		return
	}
	seed := slices.Max(seeds())
	var wg sync.WaitGroup
	for i := range 24 {
		wg.Go(func() {
			p := NewPair(ref, ours, expected)
			p.Timed = true
			defer p.Close()
			report(t, p, seed, i, GenerateTimed)
		})
	}
	wg.Wait()
}

// report plays a round, and returns whether it found a difference.
func report(t *testing.T, p *Pair, seed uint64, round int, generate func(uint64, int) []Step) bool {
	found, fleeting, err := p.Round(Thin(generate(seed, round), p.Expected, seed, round))
	if fleeting != nil {
		t.Logf("seed %d, round %d: a difference that did not come back: %v", seed, round, fleeting)
	}
	if err != nil || found != nil {
		t.Errorf("seed %d, round %d: %v %v", seed, round, err, found)
		return true
	}
	return false
}
