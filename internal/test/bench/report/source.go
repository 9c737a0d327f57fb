package report

import (
	"fmt"
)

// ways to write, in the order of the tables.
var ways = []string{Bare, AtLease, AtIntent}

func updates(w *writer, r *Run) {
	var rows [][]string
	for _, c := range cases(r) {
		for _, x := range axis(r, c) {
			bare := r.find(c, x, Bare)
			line := []string{fmt.Sprintf("%g, %s", x, c)}
			for _, way := range ways {
				p := r.find(c, x, way)
				cell := thousands(p.Median(KeysPerSecond))
				if way != Bare {
					cell += ", " + ratio(p, KeysPerSecond, bare, KeysPerSecond).String()
				}
				line = append(line, cell, trim(p.Median(P50)/1e3)+" / "+trim(p.Median(P99)/1e3),
					number(p.Median(WAL), 0)+" / "+number(p.Median(CPU), 0))
			}
			rows = append(rows, line)
		}
	}
	header := []string{"writers"}
	for _, way := range ways {
		header = append(header, way+": updates/s", "ms", "B / µs")
	}
	w.table(header, rows)
	w.WriteString(`The lease level adds a request to the cache after the commit, and no work for the database. The intent level adds a request
before the transaction and one after it, and two statements within it: a shared advisory lock for the shard, and a
` + "`SELECT … FOR SHARE`" + ` of the shard's row in the fence. PostgreSQL writes that row lock to the WAL, and more if several
writers hold it at once. Between machines that is three more round trips with ` + "`database/sql`" + `, and the database plans the
statements each time. ` + "`pgxfence`" + ` prepares them and sends them with BEGIN, so it adds only the two round trips to the cache; in its
rows, all three columns use pgx's own pool. Its Batch also sends the UPDATE with BEGIN, and its Exec COMMIT, too. The first two
columns send BEGIN, UPDATE and COMMIT one by one, except in the last row, where they send only the UPDATE. The slower the database's
disk, the smaller the difference. Not included are the first intent of a shard after a server's start, which waits for the
server's disk, and the first change of a page after a checkpoint, which adds up to 8 KiB of WAL.

Use the intent level for data that must never be stale: balances, stock, permissions. Use the lease level where readers may
see the old value until the writer's call returns, or until its time to live ends if the writer dies between commit and
invalidation. A key has the level of its weakest writer.

`)
}

func storm(w *writer, r *Run) {
	var rows [][]string
	for _, name := range []string{NoWriters, AtLease, AtIntent} {
		p := r.find(Storm, 0, name)
		if p == nil {
			continue
		}
		rows = append(rows, []string{
			name, number(p.Median(Written), 0), thousands(p.Median(KeysPerSecond)), percent(p.Median(Hits), 1),
			number(p.Median(P50), 0), number(p.Median(P99), 0), number(p.Median(Loads), 0),
			number(ratio(p, Loads, p, Written).median, 1),
		})
	}
	w.table([]string{"", "updates/s", "reads/s", "hits", "p50, µs", "p99", "loads/s", "loads for each update"}, rows)
	w.WriteString(`Hits cost the same at every level. At the lease level, a written key is missed once: one reader loads it, and the others wait
for that value. At the intent level the key is not cached during the transaction, and each reader loads it from the database.
So the loads grow with the length of transactions and the popularity of what they write. Readers share their core with the
writers, which also lowers the reads a second.

`)
}

func deaths(w *writer, r *Run) {
	var rows [][]string
	for _, x := range axis(r, WithFencer) {
		p := r.find(WithFencer, x, AtIntent)
		line := []string{fmt.Sprintf("%g s", x)}
		for _, measure := range []string{Cached, Awaited, Fencing, Filling} {
			s := p.spread(measure)
			line = append(line, fmt.Sprintf("%s (%s–%s)", trim(s.median), trim(s.low), trim(s.high)))
		}
		rows = append(rows, line)
	}
	w.table([]string{"length of the intent", "cached again after, ms", "until the intent expired", "fence", "load and fill"}, rows)
	w.WriteString(`Until the intent expires, the writer may still commit, and reads go to the database. Then the first reader with a ` + "`Fencer`" + `
shuts the writer out, loads the value and stores it. The default length is 5 s, ` + "`client.Options.Intent`" + `; ` + "`WithIntent`" + ` sets a
shorter one, after which a slower transaction is given up. A writer that rolls back ends its intent itself. If the writer's
machine disappears, the fence waits until the database closes the connections ([settings](../operate/fence.md#configure-the-database)).
`)
	for _, x := range axis(r, NoFencer) {
		w.printf(`Without a `+"`Fencer`"+` the key stays uncached: after an intent of %g s, every read in %s s went to the database. That ends when
another client fences, or [`+"`leasectl fence run` or `watch`"+`](../operate/fence.md#fencing-without-a-client).
`, x, trim(r.find(NoFencer, x, AtIntent).Median(Unfenced)/1e3))
	}
	w.WriteString("\n")
}
