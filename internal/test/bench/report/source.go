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
	w.WriteString(`The lease level adds one request to the cache after the commit, and no work for the database.

The intent level adds one request to the cache before the transaction and one after it. It also adds two statements to the
transaction: a shared advisory lock for the shard, and a ` + "`SELECT … FOR SHARE`" + ` of the shard's fence row. PostgreSQL writes that row
lock to the WAL, and writes more if several writers hold the lock at once.

With ` + "`database/sql`" + `, the intent level takes three more round trips between machines, and the database plans the statements every
time. ` + "`pgxfence`" + ` prepares the statements and sends them together with BEGIN, so it adds only the two round trips to the cache. Its
` + "`Batch`" + ` also sends the UPDATE together with BEGIN, and its ` + "`Exec`" + ` sends the COMMIT as well.

In the rows for ` + "`pgxfence`" + `, all three levels use pgx's own pool. "UPDATE alone" and the lease level send BEGIN, UPDATE and COMMIT
one by one, except in the last row, where they send only the UPDATE.

The slower the database's disk is, the smaller the difference between the levels. The figures leave out two occasional costs. The
first intent of a shard after a server's start waits for the server's disk. And the first change of a page after a checkpoint adds up
to 8 KiB of WAL.

Use the intent level for data that must never be stale, such as balances, stock and permissions. Use the lease level if readers may
see the old value until the writer's call returns, or, if the writer dies between the commit and the invalidation, until the value
expires. A key has the level of its weakest writer.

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
	w.WriteString(`A hit costs the same at every level. At the lease level, each write causes one miss: one reader loads the key, and the others wait for
that value. At the intent level, the key is not cached during the transaction, so every reader loads it from the database. The number
of loads therefore grows with the length of the transactions and with the popularity of the keys that they write. In this test the
readers share their core with the writers, which also lowers the read rate.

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
	w.WriteString(`Until the intent expires, the writer may still commit, so reads go to the database. After that, the first reader with a ` + "`Fencer`" + `
fences the writer, loads the value and stores it. A writer that rolls back ends its intent itself, without this delay.

An intent lasts 5 s by default (` + "`client.Options.Intent`" + `). ` + "`WithIntent`" + ` sets a shorter length, but a transaction that takes longer than
its intent is abandoned. If the writer's whole machine disappears, the fence has to wait until the database closes the writer's
connections ([settings](../operate/fence.md#configure-the-database)).
`)
	for _, x := range axis(r, NoFencer) {
		w.printf(`
Without a `+"`Fencer`"+`, the key stays uncached. After an intent of %g s, every read in the %s s of the test went to the database. That lasts
until another client fences, or until [`+"`leasectl fence run`"+` or `+"`watch`"+`](../operate/fence.md#fencing-without-a-client) does.
`, x, trim(r.find(NoFencer, x, AtIntent).Median(Unfenced)/1e3))
	}
	w.WriteString("\n")
}
