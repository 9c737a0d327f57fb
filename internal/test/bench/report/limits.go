package report

// The sections on TLS and overload.
var (
	tlsSection = section{TLS, "What TLS costs", `How much more processor time does a key cost the server with TLS 1.3? Each server runs twice, with and without TLS, and
has 50 connections and values of 100 bytes. Handshakes do not count. Here the ratio is the time with TLS divided by that
without, so less is better.`, tlsCost}
	overloadSection = section{Overload, "Overload", `What is left at three times the capacity? *Capacity* is the highest rate of values that the server reached without
rejecting any, with 64 requests under way on each of 32 connections or with any number. Then gets come due at three times
that rate, whether or not earlier ones have a reply. *Goodput* is the rate of values that arrive within 250 ms of when they
were due, as a share of the capacity, after two seconds of overload. [limits.md](../operate/limits.md#overload) has the rules.`, overload}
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
	w.table([]string{"", "µs a key: plain", WithTLS, "ratio"}, rows)
}

func overload(w *writer, r *Run) {
	header := []string{"", "capacity, requests/s", "core used for it", "goodput", "requests with a value or an error in time", "goodput with `--overload-delay 0`"}
	w.byPoint(r, header, func(p *Point) []string {
		good := ratio(p, Goodput, p, Capacity).median
		return []string{p.Case, thousands(p.Median(Capacity)), percent(p.Median(Busy), 0),
			percent(good, 0) + w.goal("goodput in overload, "+p.Case, good >= 0.8, "≥ 80 %"),
			percent(ratio(p, InTime, p, Rate).median, 0), percent(ratio(p, GoodputWithout, p, Capacity).median, 0)}
	})
}
