package report

import (
	_ "embed"
	"slices"
	"strings"
)

// marketFile has the results of `make market`.
const marketFile = "market.txt"

// marketText has the method, and after marketTables what the results mean. The figures in that part are entered by hand.
//
//go:embed market.md
var marketText string

const marketTables = "<!-- tables -->\n"

// situationsOf returns the first part of the names of cases, in their order.
func situationsOf(market goBenchmark) (all []string) {
	for _, name := range market.cases {
		if situation, _, _ := strings.Cut(name, "/"); !slices.Contains(all, situation) {
			all = append(all, situation)
		}
	}
	return all
}

func marketSection(market goBenchmark) string {
	if len(market.cases) == 0 {
		return ""
	}
	var rows [][]string
	for _, situation := range situationsOf(market) {
		for _, name := range market.cases {
			if stack, ok := strings.CutPrefix(name, situation+"/"); ok {
				rows = append(rows, marketRow(market, name, situation+": "+stack))
			}
		}
	}
	method, meaning, _ := strings.Cut(marketText, marketTables)
	var w writer
	w.WriteString(method)
	w.table([]string{
		"", "timely replies", "ratio (range)", "p99", "µs of instances + cache + database", "statements on primary + replica",
		"old reads", "failed", "lost carts",
	}, rows)
	return w.String() + meaning + "\n"
}

func marketRow(market goBenchmark, name, title string) []string {
	of := func(unit string) float64 { return market.figures[[2]string{name, unit}] }
	joined := func(separator string, digits int, units ...string) string {
		var each []string
		for _, unit := range units {
			each = append(each, number(of(unit), digits))
		}
		return strings.Join(each, separator)
	}
	p99 := duration(of("p99-µs"))
	if of("after-µs") > 0 {
		p99 += "; then " + duration(of("after-µs"))
	}
	ratio := number(of("ratio"), 2)
	if of("least") != of("most") {
		ratio += " (" + joined("–", 2, "least", "most") + ")"
	}
	return []string{
		title, thousands(of("timely/s")) + "/s", ratio, p99,
		joined(" + ", 0, "instances-µs", "cache-µs", "database-µs"), joined(" + ", 2, "on-primary", "on-replica"),
		thousands(of("old")), thousands(of("failed")), thousands(of("lost-carts")),
	}
}
