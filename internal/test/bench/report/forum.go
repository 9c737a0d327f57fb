package report

// forumFile has the output of BenchmarkForum in package sqlcache.
const forumFile = "forum-0.3ms.txt"

const forumMethod = `## The connector

A small forum runs with the bare pgx driver, and with the [connector](../client/connector.md), three nodes and a follower. A
*page* checks a session, and shows a board or a topic. Eight callers pause 20 ms between requests; in a *rush*, 16 callers
never pause. Another program changes ten posts a second. Ratios are cached divided by bare, so above 1
the connector took longer. The rows with *pgxpool* compare pgx's own pool with its wrapper. The four turns of each side are pooled,
so a row counts as one round.
`

func forumSection(forum goBenchmark) string {
	if len(forum.cases) == 0 {
		return ""
	}
	var rows [][]string
	for _, name := range forum.cases {
		row := []string{name, duration(forum.figure(name, "bare-mean-µs"))}
		for _, unit := range []string{"mean-µs", "p99-µs", "all-µs", "database-µs"} {
			row = append(row, factor(forum.figure(name, "cached-"+unit)/forum.figure(name, "bare-"+unit)))
		}
		rows = append(rows, row)
	}
	var w writer
	w.WriteString(forumMethod)
	w.table([]string{"one round", "bare mean", "ratio of the mean", "of the p99", "of all CPU time", "of the database's"}, rows)
	w.WriteString(forum.origin.caption())
	return w.String()
}
