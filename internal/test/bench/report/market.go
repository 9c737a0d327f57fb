package report

import (
	_ "embed"
	"slices"
	"strings"
)

// marketFile has the results of `make market`, with a line for each round.
const marketFile = "market.txt"

// marketText has the method, and what the results mean. It is written by hand, and has the name of each table in a comment.
//
//go:embed market.md
var marketText string

// marketTable has a row for each match, and a column for each measure.
type marketTable struct {
	name, corner string
	rows         []match
	columns      []measure
}

func marketTables(market goBenchmark) []marketTable {
	onPrimary := matches(market, mainPair, durablePair, oneNodePair)
	return []marketTable{
		{"cores", "cores, calculated from", only(onPrimary, "capacity", "steady"), coreColumns},
		{"primary", "", onPrimary, primaryColumns},
		{"flush", "", only(onPrimary, "a flush"), flushColumns},
		{"standby", "", matches(market, standbyPair), standbyColumns},
	}
}

func marketSection(market goBenchmark) string {
	if len(market.cases) == 0 {
		return ""
	}
	text := marketText
	for _, table := range marketTables(market) {
		text = strings.Replace(text, "<!-- table "+table.name+" -->\n", table.String()+market.origin.caption(), 1)
	}
	return text
}

func (t marketTable) String() string {
	header := []string{t.corner}
	for _, m := range t.columns {
		header = append(header, m.title)
	}
	var rows [][]string
	for _, x := range t.rows {
		row := []string{x.label()}
		for _, m := range t.columns {
			row = append(row, x.cell(m))
		}
		rows = append(rows, row)
	}
	var w writer
	w.table(header, rows)
	return w.String()
}

func only(all []match, situations ...string) []match {
	return slices.DeleteFunc(slices.Clone(all), func(x match) bool { return !slices.Contains(situations, x.situation) })
}

var (
	primaryColumns = []measure{timelyRate, slowestTime, databaseTime, trips, oldReads, allReads, failures, lostCarts}
	standbyColumns = []measure{timelyRate, slowestTime, primaryTime, standbyTime, trips, oldReads, allReads, failures}
)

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
