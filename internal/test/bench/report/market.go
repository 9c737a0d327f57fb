package report

import (
	_ "embed"
	"slices"
	"strings"
)

// marketFile has the results of `make market`.
const marketFile = "market.txt"

// marketText has the method, and after marketTables what the results mean. That part is written by hand.
//
//go:embed market.md
var marketText string

const marketTables = "<!-- tables -->\n"

// marketPairs are the stacks that the page compares.
var marketPairs = []struct{ rival, own, title string }{
	{"Valkey", "Leasecache", ""},
	{"Valkey with a replica", "Leasecache, durable", "durable: "},
	{"Valkey", "Leasecache, one node", "one node: "},
}

var marketColumns = []struct {
	title, unit string
	format      func(float64) string
}{
	{"timely replies a second", "timely/s", thousands},
	{"p99", "p99-µs", duration},
	{"databases' time, µs", "database-µs", func(v float64) string { return number(v, 0) }},
	{"round trips to them", "trips", factor},
	{"old reads", "old", thousands},
	{"failed", "failed", thousands},
	{"lost carts", "lost-carts", thousands},
}

func marketSection(market goBenchmark) string {
	if len(market.cases) == 0 {
		return ""
	}
	header := []string{""}
	for _, column := range marketColumns {
		header = append(header, column.title)
	}
	method, meaning, _ := strings.Cut(marketText, marketTables)
	var w writer
	w.WriteString(method)
	w.table(header, marketRows(market))
	return w.String() + flushText(market) + meaning + coresText(market)
}

func marketRows(market goBenchmark) (rows [][]string) {
	for _, pair := range marketPairs {
		for _, name := range market.cases {
			situation, stack, _ := strings.Cut(name, "/")
			if stack != pair.own {
				continue
			}
			row := []string{pair.title + situation}
			for _, column := range marketColumns {
				rival := market.figure(situation+"/"+pair.rival, column.unit)
				own := market.figure(name, column.unit)
				row = append(row, column.format(rival)+" → "+column.format(own))
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// flushText has the figures that only a flush has.
func flushText(market goBenchmark) string {
	const longest = 120 // seconds of a turn
	if !slices.Contains(market.cases, "a flush/Leasecache") {
		return ""
	}
	until := func(seconds float64) string {
		if seconds >= longest {
			return "over two minutes"
		}
		return number(seconds, 0) + " s"
	}
	var rows [][]string
	for _, pair := range marketPairs {
		if !slices.Contains(market.cases, "a flush/"+pair.own) {
			continue
		}
		cell := func(unit string, format func(float64) string) string {
			rival, own := market.figure("a flush/"+pair.rival, unit), market.figure("a flush/"+pair.own, unit)
			return format(rival) + " → " + format(own)
		}
		cores := func(v float64) string { return number(v, 2) }
		rows = append(rows, []string{
			pair.title + "a flush",
			cell("failing-s", until),
			cell("cold-s", until),
			cell("recovery-s", until),
			cell("peak-cores", cores),
		})
	}
	var w writer
	w.table([]string{"", "until failures end", "until 80 % hit", "until 99 % are timely", "databases' peak, cores"}, rows)
	return w.String()
}

// processorUnits add up to the processor time of a request.
var processorUnits = []string{"instances-µs", "cache-µs", "database-µs"}

// coresText calculates the cores for 100,000 requests a second.
func coresText(market goBenchmark) string {
	const coresPerMicrosecond = 100_000 / 1e6
	var rows [][]string
	for _, situation := range []string{"capacity", "steady"} {
		for _, pair := range marketPairs {
			cell := func(units ...string) string {
				rival := coresPerMicrosecond * market.sum(situation+"/"+pair.rival, units...)
				own := coresPerMicrosecond * market.sum(situation+"/"+pair.own, units...)
				return number(rival, 1) + " → " + number(own, 1)
			}
			row := []string{pair.title + situation}
			for _, unit := range processorUnits {
				row = append(row, cell(unit))
			}
			rows = append(rows, append(row, cell(processorUnits...)))
		}
	}
	var w writer
	w.table([]string{"cores, calculated from", "shop", "cache servers", "databases", "in all"}, rows)
	return "\n" + w.String()
}
