package report

// The sections on TLS and overload.
var (
	tlsSection = section{TLS, "What TLS costs", `This measures how much more processor time the server spends on one key with TLS 1.3. Each server runs once with TLS and once
without, with 50 connections and values of 100 bytes. Handshakes are not included. In this section the ratio is the time with TLS
divided by the time without it, so **lower is better**.`, tlsCost}
	overloadSection = section{Overload, "Overload", `This measures how much useful work the server still does at three times its capacity.

*Capacity* is the highest rate at which the server returned values without rejecting any request, either with 64 requests in flight
on each of 32 connections or with an unlimited number. The generator then schedules gets at three times that rate, without waiting
for earlier replies. *Goodput* is the rate of values that arrive within 250 ms of their scheduled time, as a percentage of the
capacity. It is measured after two seconds of overload. [limits.md](../operate/limits.md#overload) explains how the server sheds load.`, overload}
)

func tlsCost(w *writer, r *Run) {
	var rows [][]string
	for _, c := range cases(r) {
		for i, s := range r.Servers {
			plain, secure := r.find(c, 0, s.Name), r.find(c, 0, s.Name+", "+WithTLS)
			if secure == nil {
				continue
			}
			q := ratio(secure, CPU, plain, CPU)
			cell := q.String()
			if i == 0 && c == Pipelined {
				cell += w.goal(c+", with TLS", q.median <= 1.5, "≤ 1.5")
			}
			rows = append(rows, []string{c + ", " + s.Name, number(plain.Median(CPU), 2), number(secure.Median(CPU), 2), cell})
		}
	}
	w.table([]string{"", "µs per key: without TLS", WithTLS, "ratio"}, rows)
}

func overload(w *writer, r *Run) {
	header := []string{"", "capacity, requests/s", "core used at capacity", "goodput", "requests with a value or an error in time", "goodput with `--overload-delay 0`"}
	w.byPoint(r, header, func(p *Point) []string {
		good := ratio(p, Goodput, p, Capacity).median
		return []string{p.Case, thousands(p.Median(Capacity)), percent(p.Median(Busy), 0),
			percent(good, 0) + w.goal("goodput in overload, "+p.Case, good >= 0.8, "≥ 80 %"),
			percent(ratio(p, InTime, p, Rate).median, 0), percent(ratio(p, GoodputWithout, p, Capacity).median, 0)}
	})
}
