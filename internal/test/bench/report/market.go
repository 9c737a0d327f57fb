package report

import (
	_ "embed"
	"slices"
	"strings"
)

// The results of `make market`, with a line for each round. Those at capacity and at a steady load can be measured alone.
const (
	steadyFile = "market-steady.txt"
	marketFile = "market.txt"
)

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

func marketTables(steady, market goBenchmark) []marketTable {
	calm, disturbed := matches(steady, oneNodePair, mainPair, durablePair), matches(market, oneNodePair, mainPair, durablePair)
	return []marketTable{
		{"steady", "", calm, steadyColumns},
		{"cores", "cores, calculated from", calm, coreColumns},
		{"primary", "", disturbed, primaryColumns},
		{"flush", "", only(disturbed, "a flush"), flushColumns},
		{"standby", "", matches(market, standbyPair), standbyColumns},
	}
}

func marketSection(steady, market goBenchmark) string {
	if len(market.cases) == 0 {
		return ""
	}
	text := marketText
	for _, table := range marketTables(steady, market) {
		text = strings.Replace(text, "<!-- table "+table.name+" -->\n", table.String()+table.caption(), 1)
	}
	return text
}

// caption names the release, and the rival of each pair.
func (t marketTable) caption() string {
	if len(t.rows) == 0 {
		return ""
	}
	var rivals []string
	for _, x := range t.rows {
		rivals = appendNew(rivals, x.title+x.rival(x.market))
	}
	return "*Leasecache " + t.rows[0].market.origin.String() + ". The rivals are, for " + strings.Join(rivals, "; ") + ".*\n\n"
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
	steadyColumns  = []measure{timelyRate, slowestTime, trips, oldReads, allReads, failures}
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

// inCores shows the CPU time of a request as the cores for 100,000 requests a second.
func inCores(title string, m measure) measure {
	const coresPerMicrosecond = 100_000 / 1e6
	m.title = title
	m.format = func(micros float64) string { return number(coresPerMicrosecond*micros, 1) }
	return m
}
