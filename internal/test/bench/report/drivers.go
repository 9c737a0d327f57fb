package report

import (
	"math"
	"slices"
	"strings"
)

// driversFile has the output of BenchmarkDrivers in client/integration, whose cases are named "DRIVER: OPERATION".
const driversFile = "drivers.txt"

const driversMethod = `## Round trips

These are the consecutive round trips to the cache and to the database: the median time of nine calls, divided by that of one request to the
cache, with a delay of 10 ms. Each statement has a parameter. Cache-aside uses the same driver, and gomemcache. MySQL's driver talks to MariaDB.
`

func driversSection(b goBenchmark) string {
	if len(b.cases) == 0 {
		return ""
	}
	var drivers, operations []string
	for _, name := range b.cases {
		driver, operation, _ := strings.Cut(name, ": ")
		drivers = appendNew(drivers, driver)
		operations = appendNew(operations, operation)
	}
	var rows [][]string
	for _, operation := range operations {
		row := []string{operation}
		for _, driver := range drivers {
			cell := "–"
			if trips := b.figure(driver+": "+operation, "trips"); !math.IsNaN(trips) {
				cell = number(trips, 0)
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	var w writer
	w.WriteString(driversMethod)
	w.table(append([]string{"round trips"}, drivers...), rows)
	w.WriteString(b.origin.caption())
	return w.String()
}

func appendNew(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}
