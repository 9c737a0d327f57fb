package report

import (
	_ "embed"
	"slices"
	"strings"
)

// marketFile has the results of `make market`, with a line for each round.
const marketFile = "market.txt"

// marketText has the method, and after marketTables what the results mean. That part is written by hand.
//
//go:embed market.md
var marketText string

const marketTables = "<!-- tables -->\n"

var marketColumns = []measure{timelyRate, slowestTime, databaseTime, trips, oldReads, failures, lostCarts}

func marketSection(market goBenchmark) string {
	if len(market.cases) == 0 {
		return ""
	}
	method, meaning, _ := strings.Cut(marketText, marketTables)
	var w writer
	w.WriteString(method)
	w.byMatch("", matches(market), marketColumns)
	w.byMatch("", matchesIn(market, "a flush"), flushColumns)
	w.WriteString(meaning)
	w.byMatch("cores, calculated from", matchesIn(market, "capacity", "steady"), coreColumns)
	return w.String()
}

// byMatch writes a table with a row for each match, and a column for each measure.
func (w *writer) byMatch(corner string, all []match, columns []measure) {
	header := []string{corner}
	for _, m := range columns {
		header = append(header, m.title)
	}
	var rows [][]string
	for _, x := range all {
		row := []string{x.label()}
		for _, m := range columns {
			row = append(row, x.cell(m))
		}
		rows = append(rows, row)
	}
	w.table(header, rows)
}

func matchesIn(market goBenchmark, situations ...string) []match {
	return slices.DeleteFunc(matches(market), func(x match) bool { return !slices.Contains(situations, x.situation) })
}

// flushColumns are the measures that only a flush has.
var flushColumns = []measure{
	shedRequests,
	{title: "until failures end", units: []string{"failing-s"}, format: sinceFlush},
	{title: "until 80 % hit", units: []string{"cold-s"}, format: sinceFlush},
	{title: "until 99 % are timely", units: []string{"recovery-s"}, format: sinceFlush},
	{title: "databases' peak, cores", units: []string{"peak-cores"}, format: func(v float64) string { return number(v, 2) }},
}

func sinceFlush(seconds float64) string {
	const longest = 120 // seconds of a turn
	if seconds >= longest {
		return "over two minutes"
	}
	return number(seconds, 0) + " s"
}

var coreColumns = []measure{
	inCores("shop", shopTime), inCores("cache servers", cacheTime), inCores("databases", databaseTime), inCores("in all", wholeTime),
}

// inCores shows the processor time of a request as the cores for 100,000 requests a second.
func inCores(title string, m measure) measure {
	const coresPerMicrosecond = 100_000 / 1e6
	m.title = title
	m.format = func(micros float64) string { return number(coresPerMicrosecond*micros, 1) }
	return m
}
