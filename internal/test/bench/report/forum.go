package report

// forumFile has the output of BenchmarkForum in package sqlcache.
const forumFile = "forum.txt"

const forumMethod = `## The connector

A small forum with 500 topics and 10,000 posts runs with the bare driver, and with the [connector](../client/connector.md) at its defaults and
` + "`by_index`" + ` on all tables. Each has its own PostgreSQL 15, which commits to a disk. After 3 s of warming up, they take turns in rounds of 0.4 s. All
processes share two cores, so the database is as near as it can be. A *page* checks a session, and shows a board or a topic in one or two queries.
Unless a row says otherwise, it has one caller, pgx, and no writes. Cells show bare → cached, and their **ratio**.
`

const forumCommand = "`go test ./client/sqlcache -run - -bench Forum -benchtime 10x > docs/reference/benchmarks/" + forumFile + "` repeats it.\n\n"

// bothWays returns a figure of the forum without and with the connector.
func bothWays(forum goBenchmark, name, unit string) (bare, cached float64) {
	return forum.figures[[2]string{name, "bare-" + unit}], forum.figures[[2]string{name, "cached-" + unit}]
}

func forumSection(forum goBenchmark) string {
	if len(forum.cases) == 0 {
		return ""
	}
	var rows [][]string
	for _, name := range forum.cases {
		cell := func(unit string, format func(float64) string) string {
			bare, cached := bothWays(forum, name, unit)
			return format(bare) + " → " + format(cached) + ", **" + factor(cached/bare) + "**"
		}
		rows = append(rows, []string{name, cell("requests/s", thousands), cell("all-µs", duration), cell("database-µs", duration)})
	}
	var w writer
	w.WriteString(forumMethod)
	w.table([]string{"request", "requests a second", "processor time of all processes", "of database and follower"}, rows)
	return w.String() + forumCommand
}
