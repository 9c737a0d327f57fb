package report

import (
	"fmt"
	"strings"
)

// lossesText names each time and rate of the marketplace's tables in which the rival wins. It is empty if there is none.
func lossesText(market goBenchmark) string {
	all, calculated := matches(market), matchesIn(market, "capacity", "steady")
	var losses []string
	for _, column := range []struct {
		measure measure
		rows    []match
	}{
		{cacheTime, calculated}, {databaseTime, all}, {trips, all}, {shopTime, calculated}, {wholeTime, calculated},
		{timelyRate, all}, {slowestTime, all},
	} {
		where := whereLost(column.measure, column.rows)
		if where != "" {
			losses = append(losses, column.measure.title+" ("+where+")")
		}
	}
	if len(losses) == 0 {
		return ""
	}
	return "**Valkey wins** in these measures: " + strings.Join(losses, ", ") + ".\n"
}

// whereLost names the rows in which the rival wins a measure, or counts them if they are many.
func whereLost(m measure, rows []match) string {
	const maxNamed = 3
	var lost []string
	judged := 0
	for _, x := range rows {
		v := x.judge(m)
		if v != oneRound {
			judged++
		}
		if v == rivalWins {
			lost = append(lost, x.situation+x.inProse)
		}
	}
	if len(lost) > maxNamed {
		return fmt.Sprintf("%d of %d comparisons", len(lost), judged)
	}
	return strings.Join(lost, "; ")
}
