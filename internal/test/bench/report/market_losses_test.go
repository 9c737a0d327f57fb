package report

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const lossesIntro = "**Where Valkey wins:**"

// claims are the page's paragraph on Valkey's wins, clause by clause, with the cells of the tables that each clause stands for.
// After a new run, rewrite both.
var claims = []struct {
	words string
	cells []string
}{
	{"At a steady load, the servers of its cluster need less CPU time than our three nodes.",
		cells(cacheTime, "three nodes: steady", "durable: steady")},
	{"Its databases, which check no fence, work less in a flash sale", cells(databaseTime, everyPair("a flash sale")...)},
	{"or a deploy.", cells(databaseTime, everyPair("a deploy")...)},
	{"They also work less in a burst against one node or durable carts,",
		cells(databaseTime, "one node: a burst", "durable: a burst")},
	{"at capacity against three nodes,", cells(databaseTime, "three nodes: capacity")},
	{"and at a steady load against durable carts.", cells(databaseTime, "durable: steady")},
	{"If both sides load from a standby that lags, its primary", cells(primaryTime, "standby: a lagging replica")},
	{"and its standby work less.", cells(standbyTime, "standby: a lagging replica")},
	{"It queries the databases less often in a deploy,", cells(trips, everyPair("a deploy")...)},
	{"with loads from a standby,", cells(trips, "standby: steady", "standby: a lagging replica")},
	{"and in a flash sale against one node.", cells(trips, "one node: a flash sale")},
}

// everyPair returns the rows of a situation, except for the pair that loads from the standby.
func everyPair(situation string) []string {
	return []string{"one node: " + situation, "three nodes: " + situation, "durable: " + situation}
}

// cells names a measure by its units, because two tables have it under different titles.
func cells(m measure, rows ...string) (names []string) {
	for _, row := range rows {
		names = append(names, strings.Join(m.units, " + ")+" in "+row)
	}
	return names
}

// confirmedLosses returns the cells of all tables that the rival wins.
func confirmedLosses(steady, market goBenchmark) (lost []string) {
	for _, table := range marketTables(steady, market) {
		for _, m := range table.columns {
			for _, x := range table.rows {
				if m.pooling != totalOfRounds && x.judge(m) == rivalWins {
					lost = append(lost, cells(m, x.label())...)
				}
			}
		}
	}
	slices.Sort(lost)
	return slices.Compact(lost)
}

func TestThePageNamesExactlyTheConfirmedLosses(t *testing.T) {
	var words, named []string
	for _, claim := range claims {
		require.NotEmpty(t, claim.cells, claim.words)
		words = append(words, claim.words)
		named = append(named, claim.cells...)
	}
	_, rest, _ := strings.Cut(marketText, lossesIntro)
	paragraph, _, _ := strings.Cut(rest, "\n\n")
	require.Equal(t, strings.Join(words, " "), strings.Join(strings.Fields(paragraph), " "))

	stored, err := readResults("../../../../docs/reference")
	require.NoError(t, err)
	require.ElementsMatch(t, confirmedLosses(stored.steady, stored.market), named, "list A has the losses, and list B what the page names")
}

// Neither the p99 of three rounds in five nor the timely replies of the one flush are confirmed losses.
func TestOnlyALossThatRepeatsIsConfirmed(t *testing.T) {
	require.Equal(t, cells(cacheTime, "three nodes: capacity"), confirmedLosses(smallMarket(t), smallMarket(t)))
}
