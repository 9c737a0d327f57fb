package report

// The sections on the disk tier, restarts and moves.
var (
	tierOnSection = section{TierOn, "Hits in memory with a disk tier", `Does a disk tier slow down the hits in memory? Two servers have equally large, full stores. One has written what it
evicted to disk. The ratio is the time without the tier divided by that with it.`, tierOn}
	diskHitsSection = section{DiskHits, "Hits on disk", `How long does a get take whose value is on disk? Values have 2000 bytes, ten times the memory in all, and each is equally
likely. An open loop over 50 connections causes 10,000 disk hits a second. The fastest replies are left out, as many as hit
in memory. Before each round the files are read into the page cache, or removed from it; the host of a virtual machine
may still cache them. The first round of each case does not count.
The generator sleeps 400 µs between two polls, which adds up to twice that to each latency. With both
cores busy and the disk at work, the host would stop this virtual machine for milliseconds, ten times a second.`, diskHits}
	tenfoldSection = section{Tenfold, "Ten times as much data as memory", `Does the disk keep what memory cannot? A client sends a get, and a set of 2000 bytes after a miss: once for each key, and
then as often by Zipf's law with exponent 0.9, of which the last three quarters count. The disk has room for twice the
data, so the bound is 100 %. Servers with a disk get at most 50,000 gets a second. memcached uses extstore with its
default settings. Resident memory is the largest of all samples, and does not include the page cache.`, tenfold}
	restartSection = section{Restart, "Restart with values on disk", `How soon does a single node serve again? Its memory is full, and a tenth of what is on disk; values have 2000 bytes. The
time counts from the start of the process: after a clean stop until the first hit, with no file in the page cache, and
after a kill until the first miss. Hits are those of 5000 keys, of all that were stored as fast as the node took them.`, restart}
	rollingSection = section{Rolling, "Rolling restart", `Does a cluster keep its values while each of three nodes restarts? The next node stops as soon as the last one is ready.
All share the server core, and the values of 2000 bytes take a third of their memory. Through a node that is not stopping,
a client reads 10,000 keys a second, all equally often, and stores 1000 new ones. It does not store what it misses, so
losses add up. An error, or a delay of a second, counts as a miss for all 100 reads of its batch.`, rolling}
	moveSection = section{Move, "Moving a shard", `How fast does a shard move with its values of 2000 bytes, at the default limit of 256 MiB/s? An open loop sends 10,000
gets a second for another shard to the sender or the receiver. That node has the server core. The other two have what the generator
leaves of the load core; it sleeps between requests, and has real-time priority if the bench runs as root. The time counts from the command
until the shard has its new owner. Then all values are read there.`, move}
)

// byPoint writes a table with a row for each point.
func (w *writer) byPoint(r *Run, header []string, row func(*Point) []string) {
	var rows [][]string
	for i := range r.Points {
		rows = append(rows, row(&r.Points[i]))
	}
	w.table(header, rows)
}

func seconds(micros float64) string { return number(micros/1e6, 2) + " s" }

func tierOn(w *writer, r *Run) {
	var rows [][]string
	for _, c := range cases(r) {
		off, on := r.find(c, 0, NoTier), r.find(c, 0, WithTier)
		q := ratio(off, CPU, on, CPU)
		rows = append(rows, []string{c, size(on.Median(OnDisk)), number(off.Median(CPU), 3), number(on.Median(CPU), 3),
			q.String() + w.goal(c+", with a disk tier", q.median >= 0.98, "≥ 0.98")})
	}
	w.table([]string{"", "on disk", "µs a key: " + NoTier, WithTier, "ratio"}, rows)
}

func diskHits(w *writer, r *Run) {
	w.byPoint(r, []string{"", "disk hits/s", "for each: read from the device", "processor, µs", "p50, µs", "p99"}, func(p *Point) []string {
		return []string{p.Case, thousands(p.Median(KeysPerSecond)), size(p.Median(FromDevice)), number(p.Median(CPU), 0),
			number(p.Median(P50), 0), number(p.Median(P99), 0) + w.goal("p99 of disk hits, "+p.Case, p.Median(P99) < 2000, "< 2000")}
	})
}

func tenfold(w *writer, r *Run) {
	w.byPoint(r, []string{"", "hits", "gets/s", "on disk", "memory limit", "resident, of the limit"}, func(p *Point) []string {
		hits, resident := percent(p.Median(Hits), 2), percent(p.Median(RSS)/p.Median(Limit), 1)
		if p.Server == r.Servers[0].Name && p.Case == WithTier {
			hits += w.goal("hit ratio with a disk tier", p.Median(Hits) >= 0.95, "≥ 95 %")
			resident = w.ofLimit(p, "resident memory with a disk tier")
		}
		return []string{p.Server + ", " + p.Case, hits, thousands(p.Median(KeysPerSecond)), size(p.Median(OnDisk)), size(p.Median(Limit)), resident}
	})
}

func restart(w *writer, r *Run) {
	w.byPoint(r, []string{"", "on disk", "the stop takes", "serves after", "hits before", "after"}, func(p *Point) []string {
		took := seconds(p.Median(Took))
		if p.Case == CleanStop {
			took += w.goal("first hit after a restart", p.Median(Took) <= 3e6, "≤ 3 s")
		}
		return []string{p.Case, size(p.Median(OnDisk)), seconds(p.Median(Stopping)), took, percent(p.Median(HitsBefore), 1), percent(p.Median(Hits), 1)}
	})
}

func rolling(w *writer, r *Run) {
	w.byPoint(r, []string{"values", "balanced again after", "hits before", "worst second, of that", "hits after", "failed reads", "slowest read"}, func(p *Point) []string {
		worst := ratio(p, HitsWorst, p, HitsBefore).median
		return []string{size(p.Median(Held)), seconds(p.Median(Took)), percent(p.Median(HitsBefore), 1),
			percent(worst, 1) + w.goal("hit rate in a rolling restart", worst >= 0.95, "≥ 95 %"),
			percent(p.Median(Hits), 1), number(p.Median(Failed), 0), seconds(p.Median(Max))}
	})
}

func move(w *writer, r *Run) {
	w.byPoint(r, []string{"gets at the", "shard", "MiB/s", "core used", "p99 before, µs", "during", "during / before"}, func(p *Point) []string {
		speed, slower := ratio(p, Moved, p, Took).median*1e6/(1<<20), ratio(p, P99, p, P99Before).median
		return []string{p.Case, size(p.Median(Moved)), number(speed, 0) + w.goal("speed of a move, gets at the "+p.Case, speed >= 200, "≥ 200"),
			percent(p.Median(Busy), 0), number(p.Median(P99Before), 0), number(p.Median(P99), 0), number(slower, 1) + w.goal("p99 during a move, at the "+p.Case, slower < 3, "< 3")}
	})
}
