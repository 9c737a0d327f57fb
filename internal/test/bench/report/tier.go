package report

// byPoint writes a table with a row for each point.
func (w *writer) byPoint(r *Run, header []string, row func(*Point) []string) {
	var rows [][]string
	for i := range r.Points {
		rows = append(rows, row(&r.Points[i]))
	}
	w.table(header, rows)
}

func tierOn(w *writer, r *Run) {
	slower := func(c string) spread { return ratio(r.find(c, 0, WithTier), CPU, r.find(c, 0, NoTier), CPU) }
	w.printf("With the disk, a hit in memory takes %s times the CPU time, and %s times if pipelined.\n", slower(Get50), slower(Pipelined))
}

func diskHits(w *writer, r *Run) {
	w.byPoint(r, []string{"µs per hit", "processor", "p50", "p99"}, func(p *Point) []string {
		return []string{p.Case, number(p.Median(CPU), 0), number(p.Median(P50), 0), number(p.Median(P99), 0)}
	})
}

func tenfold(w *writer, r *Run) {
	w.byPoint(r, []string{"limit of " + between(r.all(Limit), size), "hits", "resident memory / limit"}, func(p *Point) []string {
		return []string{p.Server + ", " + p.Case, percent(p.Median(Hits), 1), wholePercent(p.Median(RSS) / p.Median(Limit))}
	})
}

func restart(w *writer, r *Run) {
	w.byPoint(r, []string{"", "on disk", "stopping", "from start to serving", "hits before", "after"}, func(p *Point) []string {
		return []string{p.Case, size(p.Median(OnDisk)), seconds(p.Median(Stopping)), seconds(p.Median(Took)),
			percent(p.Median(HitsBefore), 1), percent(p.Median(Hits), 1)}
	})
}

func rolling(w *writer, r *Run) {
	p := r.find(Rolling, 0, r.Servers[0].Name)
	w.printf("With %s of values, the cluster is balanced again after %s. Hits are %s before, %s in the worst second, and %s after.\n",
		size(p.Median(Held)), seconds(p.Median(Took)), percent(p.Median(HitsBefore), 1), percent(p.Median(HitsWorst), 1), percent(p.Median(Hits), 1))
	w.printf("The slowest read takes %s, and %s fail.\n", seconds(p.Median(Max)), number(p.Median(Failed), 0))
}

func move(w *writer, r *Run) {
	w.byPoint(r, []string{"gets go to the", "MiB/s", "p99 before, µs", "during"}, func(p *Point) []string {
		return []string{p.Case, number(ratio(p, Moved, p, Took).middle*1e6/(1<<20), 0), number(p.Median(P99Before), 0), number(p.Median(P99), 0)}
	})
}

func takeover(w *writer, r *Run) {
	w.byPoint(r, []string{"", "`--session-ttl`", "failed updates", "longest update", "all served after", "affected in the worst second"}, func(p *Point) []string {
		return []string{p.Case, number(p.X, 0) + " s", number(p.Median(Failed), 0), seconds(p.Median(Max)), seconds(p.Median(Took)), wholePercent(p.Median(Affected))}
	})
}
