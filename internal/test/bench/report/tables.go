package report

import (
	"fmt"
	"math"
	"slices"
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

// leastRatio is the goal for the processor time of a rival divided by leasecached's;
// 0 if there is none.
func leastRatio(c string, rival Server) float64 {
	goals := map[string]map[string]float64{
		"memcached": {Get50: 1.15, Get1000: 1.15, Pipelined: 1.4, Multiget: 1.6, Set50: 1.1},
		"redis":     {Pipelined: 1.5},
	}
	// Later versions of memcached write the replies of a batch together.
	var patch int
	if _, err := fmt.Sscanf(rival.Version, "1.6.%d", &patch); err == nil && patch <= 18 && c == Pipelined {
		return 6
	}
	return goals[rival.Family][c]
}

func headline(w *writer, r *Run) {
	own := r.Servers[0].Name
	least := math.Inf(1)
	cases := []string{Get50, Get1000, Pipelined, Multiget, MetaPiped, Set50, SetPiped}
	w.byServer(r, "µs per key, and ratio", cases, func(row int, s Server, mine bool) string {
		c := cases[row]
		p := r.find(c, 0, s.Name)
		if busy := p.Median(Busy); busy < least {
			least = busy
		}
		cell := number(p.Median(CPU), 2)
		q := ratio(p, CPU, r.find(c, 0, own), CPU)
		if mine || !q.there() {
			return cell
		}
		cell += ", " + q.String()
		if goal := leastRatio(c, s); goal > 0 {
			cell += w.goal(c+", "+s.Name, q.median >= goal, "≥ "+trim(goal))
		}
		return cell
	})
	w.byServer(r, "keys a second, with at least "+percent(least, 0)+" of the core used", cases, func(row int, s Server, _ bool) string {
		return thousands(r.find(cases[row], 0, s.Name).Median(KeysPerSecond))
	})
	var leases [][]string
	for _, c := range []string{Lease50, LeasePipe} {
		get, lg := r.find(c, 0, own+" get"), r.find(c, 0, own+" lg")
		if q := ratio(get, CPU, lg, CPU); q.there() {
			leases = append(leases, []string{c, number(get.Median(CPU), 2), number(lg.Median(CPU), 2),
				q.String() + w.goal(c, q.median >= 0.97, "≥ 0.97")})
		}
	}
	w.table([]string{"lg compared with get, hits only", "get, µs", "lg, µs", "get / lg"}, leases)
}

func curves(w *writer, r *Run) {
	w.along(r, ByConns, "connections, one get at a time", "connections", thousands)
	w.along(r, ByDepth, "gets sent together on each of 50 connections", "depth", thousands)
	w.along(r, BySize, "value size, gets over 50 connections", "size", size)
	w.along(r, ByMix, "share of sets over 50 connections", "mix", func(v float64) string { return percent(v, 0) })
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
		points, labels = append(points, r.find(OwnLoad, x, own)), append(labels, percent(x, 0)+" of its own peak")
	}
	w.byServer(r, "load", labels, func(row int, s Server, mine bool) string {
		ours := points[row]
		p := r.find(ours.Case, ours.X, s.Name)
		cell := fmt.Sprintf("%s / %s / %s", number(p.Median(P50), 0), number(p.Median(P99), 0), number(p.Median(P999), 0))
		if ours.Case == OwnLoad {
			cell = thousands(p.Median(Rate)) + "/s: " + cell
		}
		if p.Median(Late) > p.Median(P99)/4 {
			cell += " †"
		}
		if p.Median(Kept) < 1 {
			cell += " (did not keep up)"
		}
		if q := ratio(p, P99, ours, P99); !mine && q.there() {
			cell += ", " + q.String()
			if s.Family == "memcached" && ours.Case == SameLoad && ours.X == 0.5 {
				cell += w.goal("p99 at half load, "+s.Name, q.median >= 1, "≥ 1")
			}
		}
		return cell
	})
}

func hotKey(w *writer, r *Run) {
	var rows [][]string
	for i, s := range r.Servers {
		one, many := r.find(HotKey, 0, s.Name+", "+OneKey), r.find(HotKey, 0, s.Name+", "+ManyKeys)
		q := ratio(one, KeysPerSecond, many, KeysPerSecond)
		cell := q.String()
		if i == 0 {
			cell += w.goal("a hot key", q.median >= 0.995, "≥ 1")
		}
		rows = append(rows, []string{s.Name, number(one.Median(CPU), 2), number(many.Median(CPU), 2), cell})
	}
	w.table([]string{"", "one key, µs", "all keys, µs", "keys/s, one key / all keys"}, rows)
}

func crowds(w *writer, r *Run) {
	labels := cases(r)
	if i := slices.Index(labels, Idling); i >= 0 {
		labels[i] = "no requests at all"
	}
	w.byServer(r, "misbehaving connections", labels, func(row int, s Server, mine bool) string {
		c := labels[row]
		beside, alone := r.find(c, 0, s.Name), r.find(c, 0, s.Name+", "+NoCrowd)
		if beside == nil {
			return percent(r.find(Idling, 0, s.Name).Median(Busy), 2) + " of a core"
		}
		q := ratio(beside, KeysPerSecond, alone, KeysPerSecond)
		cell := q.String()
		if mine {
			cell += w.goal("keys a second beside "+c, q.median >= 0.9, "≥ 0.9")
		}
		cell += fmt.Sprintf(", %s → %s µs, %s → %s MiB", number(alone.Median(P99), 0), number(beside.Median(P99), 0),
			number(alone.Median(RSS)/(1<<20), 0), number(beside.Median(RSS)/(1<<20), 0))
		if lost, closed := beside.Median(Lost), beside.Median(Closed); lost > 0 || closed > 0 {
			cell += fmt.Sprintf(", lost %s of the keys, closed %s connections", percent(lost, 1), number(closed, 0))
		}
		return cell
	})
}

func memory(w *writer, r *Run) {
	header := []string{"value"}
	rows := make([][]string, len(r.Servers))
	for i, s := range r.Servers {
		rows[i] = []string{s.Name}
	}
	for _, x := range axis(r, Memory) {
		header = append(header, size(x))
		for i, s := range r.Servers {
			v := r.find(Memory, x, s.Name).Median(Overhead)
			cell := number(v, 1)
			if i == 0 && x == 100 {
				cell += w.goal("memory for each item", v <= 30, "≤ 30")
			}
			rows[i] = append(rows[i], cell)
		}
	}
	w.table(header, rows)
}

// ofLimit is the resident memory of a leasecached as a share of its limit.
func (w *writer) ofLimit(p *Point, name string) string {
	share := p.Median(RSS) / p.Median(Limit)
	return percent(share, 1) + w.goal(name, share <= 1.05, "≤ 105 %")
}

func full(w *writer, r *Run) {
	var rows [][]string
	for i := range r.Points {
		p := &r.Points[i]
		limit := size(p.Median(Limit))
		rows = append(rows, []string{limit, thousands(p.Median(Items)), w.ofLimit(p, "resident memory of a full cache, "+limit)})
	}
	w.table([]string{"`--memory`", "items held", "resident memory / limit"}, rows)
}

func shift(w *writer, r *Run) {
	phases := cases(r)
	w.byServer(r, "phase", phases, func(row int, s Server, mine bool) string {
		p := r.find(phases[row], float64(row+1), s.Name)
		cell := percent(p.Median(RSS)/p.Median(Limit), 0)
		if mine {
			cell = w.ofLimit(p, "resident memory in phase "+p.Case)
		}
		cell += ", holds " + percent(p.Median(Held)/p.Median(Limit), 0)
		if refused := p.Median(Refused); refused > 0 {
			cell += ", refused " + thousands(refused)
		}
		return cell
	})
}

func pauses(w *writer, r *Run) {
	var rows [][]string
	for i := range r.Points {
		p := &r.Points[i]
		line := []string{size(p.X*(1<<20)) + ", " + p.Server, size(p.Median(RSS))}
		for _, measure := range []string{Collections, PauseP50, PauseMax, P50, P99, P999, Max} {
			line = append(line, number(p.Median(measure), 0))
		}
		rows = append(rows, line)
	}
	w.table([]string{"data held", "resident", "collections", "pause: median, µs", "longest", "latency: p50, µs", "p99", "p99.9", "max"}, rows)
}

func equalRSS(w *writer, r *Run) {
	header := []string{"requests"}
	var rows [][]string
	for row, c := range cases(r) {
		line, own, best := []string{c}, 0.0, 0.0
		for i, s := range r.Servers {
			if s.Family == "redis" {
				continue
			}
			if row == 0 {
				header = append(header, s.Name)
			}
			p := r.find(c, 0, s.Name)
			hits := p.Median(Hits)
			line = append(line, percent(hits, 2)+", "+size(p.Median(RSS)))
			if i == 0 {
				own = hits
			} else if s.Family == "memcached" {
				best = max(best, hits)
			}
		}
		ahead := round(100*(own-best), 3)
		rows = append(rows, append(line, fmt.Sprintf("%+.2f", ahead)+w.goal("hit ratio, "+c, ahead > 0, "> 0")))
	}
	w.table(append(header, "lead, percentage points"), rows)
}
