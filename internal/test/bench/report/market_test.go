package report

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// smallMarket has five rounds at capacity, and one flush. Valkey's p99 is the lower one in only three rounds, and Valkey's shop has one
// round with three times the requests.
func smallMarket(t *testing.T) goBenchmark {
	var text strings.Builder
	text.WriteString("rival of Leasecache: Valkey\nrival of Leasecache, one node: Valkey\n")
	text.WriteString("rival of Leasecache, loads on the standby: Valkey, loads on the standby\n")
	line := func(name string, timely, p99, shop, cache, requests, old, failed, shed int) {
		fmt.Fprintf(&text, "BenchmarkMarket/%s\t1\t%d timely/s\t%d p99-µs\t%d instances-µs\t%d cache-µs\t%d requests\t%d old\t%d failed\t%d shed",
			name, timely, p99, shop, cache, requests, old, failed, shed)
		fmt.Fprintf(&text, "\t%d reads\t4 primary-µs\t1 standby-µs", 3*requests)
		text.WriteString("\t0.01 trips\t0 lost-carts\t30 failing-s\t16 cold-s\t120 recovery-s\t0.4 peak-cores\n")
	}
	for _, p99 := range []int{26_000, 26_000, 26_000, 136_000} {
		line("capacity/Valkey", 10_000, p99, 70, 10, 1000, 1, 0, 0)
	}
	line("capacity/Valkey", 10_000, 136_000, 140, 10, 3000, 1, 0, 0)
	for range 5 {
		line("capacity/Leasecache", 16_000, 107_000, 50, 20, 1000, 0, 0, 0)
	}
	line("a_flush/Valkey", 4000, 2e6, 70, 10, 1000, 40, 194_000, 90_000)
	line("a_flush/Leasecache", 2000, 2e6, 50, 20, 1000, 0, 33_200, 700)
	for range 5 {
		line("capacity/Leasecache,_one_node", 16_000, 107_000, 50, 10, 1000, 0, 0, 0)
		line("a_lagging_replica/Valkey,_loads_on_the_standby", 6000, 20_000, 70, 10, 2000, 100, 0, 0)
		line("a_lagging_replica/Leasecache,_loads_on_the_standby", 6000, 20_000, 70, 10, 2000, 0, 0, 0)
	}
	file := filepath.Join(t.TempDir(), marketFile)
	require.NoError(t, os.WriteFile(file, []byte(text.String()), 0o644))
	market, err := readGoBenchmark(file)
	require.NoError(t, err)
	return market
}

func smallSection(t *testing.T) string { return marketSection(smallMarket(t), smallMarket(t)) }

func TestTheMarketplaceMarksOnlyWinnersThatRepeat(t *testing.T) {
	text := smallSection(t)
	require.Contains(t, text, "| three nodes: capacity | 10k → **16k** | 26 ms → 107 ms, no clear difference | 5 µs → 5 µs, no clear difference |")
	require.Contains(t, text, "| 5 → 0 | 21k → 15k | 0 → 0 | 0 → 0 |\n", "counts are totals")
	require.Contains(t, text,
		"| three nodes: a flush, one round | 4k → 2k | 2 s → 2 s | 5 µs → 5 µs | 0.01 → 0.01 | 40 → 0 | 3k → 3k | 194k → 33.2k | 0 → 0 |")
	require.Contains(t, text, "| three nodes: a flush, one round | 90k → 700 | 30 s → 30 s | 16 s → 16 s | over two minutes → over two minutes |")
}

func TestTheStandbysPairHasATableOfItsOwn(t *testing.T) {
	before, after, _ := strings.Cut(smallSection(t), "### Loads on the standby")
	require.NotContains(t, before, "| standby: ")
	require.Regexp(t, `\| standby: a lagging replica \| 6k → 6k.* \| 4 µs → 4 µs.* \| 1 µs → 1 µs.* \| 500 → 0 \| 30k → 30k \|`, after)
	require.Contains(t, after, "The rivals are, for standby: Valkey, loads on the standby.*")
	require.NotContains(t, before+after, "<!-- table")
}

func TestCoresAreCalculatedFromProcessorTimes(t *testing.T) {
	require.Contains(t, smallSection(t),
		"| three nodes: capacity | 10.0 → **5.0** | **1.0** → 2.0 | 0.5 → 0.5, no clear difference | 11.5 → **7.5** |")
}

func TestReadmeChangesOnlyBetweenItsComments(t *testing.T) {
	text, err := readme("before\n"+readmeBegin+"outdated\n"+readmeEnd+"after\n", results{steady: smallMarket(t), market: smallMarket(t)})
	require.NoError(t, err)
	require.Regexp(t, `(?s)^before\n.*\nafter\n$`, text)
	require.NotContains(t, text, "outdated")
	require.Contains(t, text, "and faults: Valkey: 45 in 24k reads; Leasecache, three nodes: 0 in 18k reads.", "without those on the standby")
	require.Contains(t, text, "Valkey: 10 µs; Leasecache, one node: 10 µs; Valkey: 10 µs; Leasecache, three nodes: 20 µs.")
	require.Contains(t, text, "after a flush, one round: Valkey: 194k; Leasecache, three nodes: 33.2k.")
	for _, broken := range []string{"", readmeBegin, readmeEnd, readmeEnd + readmeBegin} {
		_, err := readme(broken, results{})
		require.Error(t, err)
	}
}
