package report

import (
	"fmt"
	"slices"
	"strings"
)

// cases are the names of a run's cases, in their order.
func cases(r *Run) (out []string) {
	for _, p := range r.Points {
		if !slices.Contains(out, p.Case) {
			out = append(out, p.Case)
		}
	}
	return out
}

// axis are the places of a case along its axis, in their order.
func axis(r *Run, c string) (out []float64) {
	for _, p := range r.Points {
		if p.Case == c && !slices.Contains(out, p.X) {
			out = append(out, p.X)
		}
	}
	return out
}

// withClusters returns the headline with its clusters as further servers.
func withClusters(r *Run) *Run {
	wide := *r
	wide.Servers = slices.Clone(r.Servers)
	for _, s := range r.Servers {
		s.Name += ", " + ThreeNodes
		if r.find(Get50, 0, s.Name) != nil {
			wide.Servers = append(wide.Servers, s)
		}
	}
	return &wide
}

// cost is the CPU time of a server in a case, divided by that of this tree's leasecached.
func cost(r *Run, c, server string) string {
	return judgedRatio(r.find(c, 0, server), r.find(c, 0, r.Servers[0].Name))
}

// judgedRatio returns the ratio of two CPU times, with a remark unless one of them wins.
func judgedRatio(other, own *Point) string {
	s := timeRatio(other, own)
	if !s.there() {
		return s.String()
	}
	return s.String() + judgeTimes(CPU, own, other).remark()
}

func headline(w *writer, r *Run) {
	own, labels := r.Servers[0].Name, cases(r)
	var busy []float64
	w.byServer(withClusters(r), "µs per key, and ratio", labels, func(row int, s Server) string {
		p := r.find(labels[row], 0, s.Name)
		if p == nil {
			return "–"
		}
		busy = append(busy, p.Median(Busy))
		if s.Name == own {
			return number(p.mean(CPU), 2)
		}
		return number(p.mean(CPU), 2) + ", " + cost(r, p.Case, s.Name)
	})
	w.printf("The servers used %s of their core.\nThe same rounds measure two variants of leasecached alone:\n",
		between(busy, wholePercent))
	var rows [][]string
	for _, c := range []string{Get50, Pipelined} {
		rows = append(rows, []string{c, cost(r, c, own+", "+NoRing), cost(r, c, own+", "+WithLease)})
	}
	w.table([]string{"ratio", NoRing + " (`--io epoll`)", "reads with leases (`lg`)"}, rows)
}

func latency(w *writer, r *Run) {
	own := r.Servers[0].Name
	var points []*Point // of leasecached
	var labels []string
	for _, x := range axis(r, SameLoad) {
		p := r.find(SameLoad, x, own)
		points, labels = append(points, p), append(labels, fmt.Sprintf("%s, %s/s", percent(x, 0), thousands(p.Median(Rate))))
	}
	for _, x := range axis(r, OwnLoad) {
		points, labels = append(points, r.find(OwnLoad, x, own)), append(labels, percent(x, 0)+" of its own")
	}
	w.byServer(r.onePerRival(), "load", labels, func(row int, s Server) string {
		ours := points[row]
		p := r.find(ours.Case, ours.X, s.Name)
		cell := fmt.Sprintf("%s/%s/%s", number(p.Median(P50), 0), number(p.Median(P99), 0), number(p.Median(P999), 0))
		if ours.Case == OwnLoad {
			cell = thousands(p.Median(Rate)) + "/s: " + cell
		}
		cell += lateMark(p)
		if p.Median(Kept) < 1 {
			cell += " (did not keep up)"
		}
		return cell
	})
}

// lateMark returns a dagger if the generator's own delay is a large part of a point's latency.
func lateMark(p *Point) string {
	if p.Median(Late) > p.Median(P99)/4 {
		return " †"
	}
	return ""
}

func quiet(w *writer, r *Run) {
	own, rates := r.Servers[0].Name, axis(r, Quiet)
	var labels []string
	for _, rate := range rates {
		labels = append(labels, thousands(rate))
	}
	w.byServer(r, "requests a second", labels, func(row int, s Server) string {
		p := r.find(Quiet, rates[row], s.Name)
		if s.Name == own {
			return number(p.mean(CPU), 1)
		}
		return number(p.mean(CPU), 1) + ", " + judgedRatio(p, r.find(Quiet, rates[row], own))
	})
}

func crowds(w *writer, r *Run) {
	labels := slices.DeleteFunc(cases(r), func(c string) bool { return c == Idling })
	w.byServer(r.onePerRival(), "misbehaving connections", labels, func(row int, s Server) string {
		beside, alone := r.find(labels[row], 0, s.Name), r.find(labels[row], 0, s.Name+", "+NoCrowd)
		cell := number(ratio(beside, KeysPerSecond, alone, KeysPerSecond).middle, 2)
		if lost, closed := beside.Median(Lost), beside.Median(Closed); lost > 0 || closed > 0 {
			cell += fmt.Sprintf(", lost %s of the keys, closed %s connections", percent(lost, 1), number(closed, 0))
		}
		return cell
	})
	own := r.Servers[0].Name
	w.printf("Without requests, %s uses %s of a core.\n", own, percent(r.find(Idling, 0, own).Median(Busy), 2))
}

func memory(w *writer, r *Run) {
	header, sizes := []string{"bytes of the value"}, axis(r, Memory)
	for _, x := range sizes {
		header = append(header, number(x, 0))
	}
	var rows [][]string
	for _, s := range r.onePerRival().Servers {
		line := []string{s.Name}
		for _, x := range sizes {
			line = append(line, number(r.find(Memory, x, s.Name).Median(Overhead), 0))
		}
		rows = append(rows, line)
	}
	w.table(header, rows)
}

func full(w *writer, r *Run) {
	w.printf("With `--memory` of %s, the whole process takes %s of that limit.\n", between(r.all(Limit), size), shares(r, RSS, Limit))
}

// shares is the range of one measure as a percentage of another, over all points.
func shares(r *Run, measure, of string) string {
	var all []float64
	for _, p := range r.Points {
		all = append(all, ratio(&p, measure, &p, of).middle)
	}
	return between(all, wholePercent)
}

func share(w *writer, r *Run) {
	sizes := axis(r, Share)
	labels := make([]string, len(sizes))
	for i, x := range sizes {
		labels[i] = number(x, 0)
	}
	w.byServer(r.onePerRival(), "bytes of the value", labels, func(row int, s Server) string {
		p := r.find(Share, sizes[row], s.Name)
		return wholePercent(p.Median(Held) / p.Median(RSS))
	})
}

func shift(w *writer, r *Run) {
	phases := cases(r)
	w.byServer(r.onePerRival(), "phase", phases, func(row int, s Server) string {
		p := r.find(phases[row], float64(row+1), s.Name)
		cell := number(100*p.Median(RSS)/p.Median(Limit), 0) + "/" + number(100*p.Median(Held)/p.Median(Limit), 0)
		if refused := p.Median(Refused); refused > 0 {
			cell += ", refused " + thousands(refused) + " sets"
		}
		return cell
	})
}

func pauses(w *writer, r *Run) {
	held, measured := axis(r, Pauses), *r
	measured.Servers = r.Servers[:min(2, len(r.Servers))]
	var labels, longest []string
	for _, x := range held {
		labels = append(labels, size(x*(1<<20))+" held")
		longest = append(longest, number(r.find(Pauses, x, r.Servers[0].Name).Median(PauseMax), 0)+" µs with "+labels[len(labels)-1])
	}
	w.byServer(&measured, "p99.9 of a get, ms", labels, func(row int, s Server) string {
		own, p := r.find(Pauses, held[row], r.Servers[0].Name), r.find(Pauses, held[row], s.Name)
		tail := spreadOf(p.rounds(P999))
		cell := fmt.Sprintf("%.1f (%.1f–%.1f)", tail.middle/1e3, tail.low/1e3, tail.high/1e3) + lateMark(p)
		if p == own {
			return cell
		}
		return cell + judgeTimes(P999, own, p).remark()
	})
	w.printf("The collector's longest pause is %s.\n", strings.Join(longest, ", and "))
}

// Within reports whether a resident memory counts as no larger than that of a rival.
func Within(own, rival float64) bool { return own <= rival*1.005 }

func equalRSS(w *writer, r *Run) {
	for _, s := range r.onePerRival().Servers[1:] {
		var leads []float64
		var tooLarge string
		for _, c := range cases(r) {
			own, rival := r.find(c, 0, r.Servers[0].Name), r.find(c, 0, s.Name)
			switch {
			case rival == nil:
			case Within(own.Median(RSS), rival.Median(RSS)):
				leads = append(leads, 100*(own.Median(Hits)-rival.Median(Hits)))
			default:
				tooLarge += fmt.Sprintf("The workload *%s* is not among them: %s used %s there, ", c, s.Name, size(rival.Median(RSS)))
				tooLarge += fmt.Sprintf("and leasecached %s even with its smallest limit.\n", size(own.Median(RSS)))
			}
		}
		if len(leads) > 0 {
			w.printf("Over %d workloads, leasecached's hit ratio minus that of %s is %s percentage points.\n", len(leads), s.Name,
				between(leads, func(v float64) string { return fmt.Sprintf("%+.1f", v) }))
		}
		w.WriteString(tooLarge)
	}
}

func large(w *writer, r *Run) {
	own := slices.DeleteFunc(slices.Clone(r.Points), func(p Point) bool { return p.Server != r.Servers[0].Name })
	var labels []string
	for _, p := range own {
		labels = append(labels, p.Case+", "+number(p.X/1000, 1)+" kB")
	}
	w.byServer(r, "µs per key, and ratio", labels, func(row int, s Server) string {
		p := r.find(own[row].Case, own[row].X, s.Name)
		if s.Name == own[row].Server {
			return number(p.mean(CPU), 1)
		}
		return number(p.mean(CPU), 1) + ", " + judgedRatio(p, &own[row])
	})
}
