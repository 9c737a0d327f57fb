package report

import (
	"fmt"
	"strings"
)

func updates(w *writer, r *Run) {
	var rows [][]string
	var wal []float64 // that the intent level adds
	for _, c := range cases(r) {
		var writers, alone, lease, intent []string
		for _, x := range axis(r, c) {
			bare := r.find(c, x, Bare)
			rate := func(level string) string {
				return number(ratio(r.find(c, x, level), KeysPerSecond, bare, KeysPerSecond).middle, 2)
			}
			writers, alone = append(writers, number(x, 0)), append(alone, thousands(bare.Median(KeysPerSecond)))
			lease, intent = append(lease, rate(AtLease)), append(intent, rate(AtIntent))
			wal = append(wal, r.find(c, x, AtIntent).Median(WAL)-bare.Median(WAL))
		}
		line := []string{c}
		for _, cell := range [][]string{writers, alone, lease, intent} {
			line = append(line, strings.Join(cell, ", "))
		}
		rows = append(rows, line)
	}
	w.table([]string{"PostgreSQL " + between(r.all(Postgres), trim), "writers", Bare + ", per second", AtLease, AtIntent}, rows)
	took := func(c, level string) string { return number(r.find(c, 1, level).Median(P50)/1e3, 2) + " ms" }
	w.printf(`A single writer's median latency is %s for the UPDATE alone, %s at the lease level and %s at the intent level.
Rows without [`+"`pgxfence`"+`](../../client/writes.md#the-fast-path-with-pgx), which saves round trips and planning, use `+"`database/sql`"+`. The UPDATE alone and the
lease level send BEGIN, UPDATE and COMMIT one by one, except beside autocommit.

The lease level adds no work for the database. The intent level adds [round trips](../benchmarks.md#round-trips), and the check of the
fence. That is a prepared statement that takes a shared advisory lock, and locks the shard's
fence row `+"`FOR SHARE`"+`. That adds %s bytes of WAL, depending on how many writers share the lock.

A slower database disk narrows the differences. Two occasional costs are left out: a shard's first intent after a start waits for the
server's disk, and a page's first change after a checkpoint adds up to 8 KiB of WAL.
`, took(AnyRow, Bare), took(AnyRow, AtLease), took(AnyRow, AtIntent), between(wal, func(v float64) string { return number(v, 0) }))
}

func storm(w *writer, r *Run) {
	w.byPoint(r, []string{"", "updates/s", "reads/s", "hits", "p99, µs", "loads per update"}, func(p *Point) []string {
		return []string{p.Server, number(p.Median(Written), 0), thousands(p.Median(KeysPerSecond)), percent(p.Median(Hits), 1),
			number(p.Median(P99), 0), number(ratio(p, Loads, p, Written).middle, 1)}
	})
	w.WriteString(`At the lease level, one reader loads a changed key while the others wait. At the intent level, every reader loads it during the
transaction, so loads grow with the transaction's length and the key's popularity.
`)
}

func deaths(w *writer, r *Run) {
	var rows [][]string
	for _, x := range axis(r, WithFencer) {
		p := r.find(WithFencer, x, AtIntent)
		rows = append(rows, []string{fmt.Sprintf("%g s", x), seconds(1e3 * p.Median(Cached)), millis(1e3 * p.Median(Fencing))})
	}
	w.table([]string{"intent", "from its start until cached again", "of that, the fence"}, rows)
	w.WriteString(`Without a ` + "`Fencer`" + `, the key stays uncached until another client or [` + "`leasectl fence`" + `](../../client/writes.md#shards-in-doubt) fences.
If the writer's machine disappears, the fence waits until the database [closes its connections](../../client/writes.md#configure-the-database).
`)
}
