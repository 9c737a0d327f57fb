package report

import "fmt"

// These have the output of BenchmarkForum and BenchmarkTrips in package sqlcache.
const (
	nearForumFile = "forum-0.3ms.txt"
	farForumFile  = "forum-1ms.txt"
	tripsFile     = "trips.txt"
)

const forumMethod = `## The connector

A small forum with 500 topics and 10,000 posts runs with the bare driver, and with the [connector](../client/connector.md) at its defaults, three nodes and
` + "`by_index`" + ` on all tables. Each has its own PostgreSQL 15, which commits to a disk. They take four turns of 1 s. Except in the
cold start, the cache was warmed up with 10,000 requests or for 6 s, and the bare driver for 1 s.

The forum has two instances with pgx. Its eight callers pause 20 ms on average between their requests; in a *rush*, 16 callers never pause. Another
program changes ten posts a second. A *page* checks a session, and shows a board or a topic in one or two queries. Cells show bare → cached, and their **ratio**.

All processes share two cores with the program that delays their packets, so a rush is limited by the processor. Processor times are for each
request. They include idle work and the other writer, but not the delaying. At these few hundred requests a second, that is a large part.
`

const tripsMethod = `## Round trips

These are the round trips that follow one another, to PostgreSQL with pgx or to one of three nodes. Each is the median time of nine calls, divided by the
time of a bare query, with a delay of 10 ms. Plain cache-aside needs one for a hit, three for a miss, and two for a write.
`

// bothWays returns a figure of the forum without and with the connector.
func bothWays(forum goBenchmark, name, unit string) (bare, cached float64) {
	return forum.figures[[2]string{name, "bare-" + unit}], forum.figures[[2]string{name, "cached-" + unit}]
}

func forumSection(near, far goBenchmark) string {
	if len(near.cases)+len(far.cases) == 0 {
		return ""
	}
	var w writer
	w.WriteString(forumMethod)
	w.forumTable("round trip of 0.3 ms", near)
	w.forumTable("round trip of 1 ms", far)
	return w.String()
}

func (w *writer) forumTable(corner string, forum goBenchmark) {
	var rows [][]string
	for _, name := range forum.cases {
		row := []string{name}
		for _, unit := range []string{"mean-µs", "p99-µs", "all-µs", "database-µs"} {
			bare, cached := bothWays(forum, name, unit)
			row = append(row, duration(bare)+" → "+duration(cached)+", **"+factor(cached/bare)+"**")
		}
		rows = append(rows, row)
	}
	w.table([]string{corner, "mean time", "p99", "processor time of all processes", "of database and follower"}, rows)
}

func tripsSection(trips goBenchmark) string {
	if len(trips.cases) == 0 {
		return ""
	}
	var rows [][]string
	for _, name := range trips.cases {
		rows = append(rows, []string{name, fmt.Sprintf("%.1f", trips.figures[[2]string{name, "trips"}])})
	}
	var w writer
	w.WriteString(tripsMethod)
	w.table([]string{"operation", "round trips"}, rows)
	return w.String()
}
