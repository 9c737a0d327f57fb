package report

import (
	"fmt"
	"math"
)

// nearFile has the output of BenchmarkNear, which needs a module of its own for the other client.
const nearFile = "near.txt"

const nearMethod = "## Copies in the client\n\n" +
	"One client reads a small struct through [`cache.Near`](../client/README.md#copies-in-your-process), or through `DoCache` of rueidis with\n" +
	"Valkey and JSON. Another client writes it 200 times, and the first one reads after each acknowledgement.\n"

const nearCosts = "Our writes wait until every copy is gone, and our server renews a lease for each client.\n\n"

var nearRows = []struct{ title, benchmark, unit, format string }{
	{"stale values among the reads after a write", "after a write/%s", "%old", "%.0f %%"},
	{"a write", "after a write/%s", "ms/write", "%.1f ms"},
	{"a write, if 200 clients hold copies", "200 clients/%s", "ms/write", "%.1f ms"},
	{"the server's share of a core, while 200 clients read every 20 ms", "200 clients/%s", "%core", "%.1f %%"},
	{"a hit", "hit/%s/1", "ns/op", "%.0f ns"},
	{"a hit that returns bytes, without decoding", "hit/%s without decoding/1", "ns/op", "%.0f ns"},
}

func nearSection(b goBenchmark) string {
	if len(b.cases) == 0 {
		return ""
	}
	var rows [][]string
	for _, r := range nearRows {
		row := []string{r.title}
		for _, library := range []string{"leasecache", "rueidis"} {
			cell := "–"
			value := b.figure(fmt.Sprintf(r.benchmark, library), r.unit)
			if !math.IsNaN(value) {
				cell = fmt.Sprintf(r.format, value)
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	var w writer
	w.WriteString(nearMethod)
	w.table([]string{"one round", "Leasecache", "rueidis"}, rows)
	w.WriteString(b.origin.caption())
	w.WriteString(nearCosts)
	return w.String()
}
