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

// marketPairs are the stacks that the page compares. The first pair is shown in all situations.
var marketPairs = []struct {
	rival, own, title string
	situations        []string
}{
	{"Valkey", "Leasecache", "", nil},
	{"Valkey with a replica", "Leasecache, durable", "durable: ", []string{"capacity", "a deploy", "a flush", "a crash", "a lost node"}},
	{"Valkey", "Leasecache, one node", "one node: ", []string{"capacity", "a flush", "a crash", "a lost node"}},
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
	return w.String() + flushText(market) + meaning + "\n"
}

func marketRows(market goBenchmark) (rows [][]string) {
	for _, pair := range marketPairs {
		for _, name := range market.cases {
			situation, stack, _ := strings.Cut(name, "/")
			if stack != pair.own || pair.situations != nil && !slices.Contains(pair.situations, situation) {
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
	recovery := func(stack string) string {
		took := market.figure("a flush/"+stack, "recovery-s")
		if took >= longest {
			return "more than two minutes"
		}
		return number(took, 0) + " s"
	}
	peak := func(stack string) string { return number(market.figure("a flush/"+stack, "peak-cores"), 2) }
	var w writer
	w.printf("After a flush, Valkey needs %s until 99 %% of the replies are timely again, and its databases peak at %s cores.\n",
		recovery("Valkey"), peak("Valkey"))
	w.printf("Leasecache needs %s, and its databases peak at %s cores.\n\n", recovery("Leasecache"), peak("Leasecache"))
	return w.String()
}
