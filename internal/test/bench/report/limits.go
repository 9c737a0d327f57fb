package report

import "slices"

func tlsCost(w *writer, r *Run) {
	labels, secure := cases(r), *r
	secure.Servers = slices.DeleteFunc(slices.Clone(r.Servers), func(s Server) bool { return r.find(Pipelined, 0, s.Name+", "+WithTLS) == nil })
	w.byServer(&secure, "ratio", labels, func(row int, s Server) string {
		return ratio(r.find(labels[row], 0, s.Name+", "+WithTLS), CPU, r.find(labels[row], 0, s.Name), CPU).String()
	})
}

func overload(w *writer, r *Run) {
	w.byPoint(r, []string{"pipelined", "capacity, requests/s", "goodput"}, func(p *Point) []string {
		return []string{p.Case, thousands(p.Median(Capacity)), wholePercent(ratio(p, Goodput, p, Capacity).middle)}
	})
	w.printf("Values and errors that arrive in time match the offered rate: %s, where the edges of the measured interval add a little.\n"+
		"With `--overload-delay 0`, goodput is %s.\n",
		shares(r, InTime, Rate), shares(r, GoodputWithout, Capacity))
}
