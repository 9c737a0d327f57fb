package report

// The sections on the disk tier, restarts and moves.
var (
	tierOnSection = section{TierOn, "Hits in memory with a disk tier", `This checks whether a disk tier slows down hits in memory. Two servers have full stores of the same size, and one of them has
written its evicted values to disk. The ratio is the time without the tier divided by the time with it.`, tierOn}
	diskHitsSection = section{DiskHits, "Hits on disk", `This measures the latency of a get whose value is on disk. Values have 2000 bytes and add up to ten times the memory, and every key is
equally likely. An open loop over 50 connections causes 10,000 disk hits a second. Some requests hit in memory, so that number of
the fastest replies is excluded.

Before each round, the files are either read into the page cache or removed from it. The host of a virtual machine may still cache
them. The first round of each case is discarded.

The generator sleeps for 400 µs between polls, which adds up to 800 µs to each latency. Without the sleep, both cores would be busy
while the disk is working, and the host would then pause this virtual machine for milliseconds, ten times a second.`, diskHits}
	tenfoldSection = section{Tenfold, "Ten times as much data as memory", `This checks whether the disk tier keeps what does not fit into memory. A client sends a get, and after a miss a set of 2000 bytes.
It first requests each key once. It then sends the same number of requests again, following Zipf's law with exponent 0.9, and the
last three quarters of these are measured. The disk has room for twice the data, so the best possible hit ratio is 100 %.

Servers with a disk get at most 50,000 gets a second. memcached uses extstore with its default settings. Resident memory is the
largest of all samples, and does not include the page cache.`, tenfold}
	restartSection = section{Restart, "Restart with values on disk", `This measures how soon a single node serves again after a restart. Its memory is full, and its disk tier holds ten times as much.
Values have 2000 bytes.

The time counts from the start of the process. After a clean stop it ends at the first hit, with no file in the page cache. After a
kill it ends at the first miss. The hit ratios come from a sample of 5000 of the keys, which were all stored as fast as the node
accepted them.`, restart}
	rollingSection = section{Rolling, "Rolling restart", `This checks whether a cluster keeps its values while each of its three nodes restarts in turn. The next node stops as soon as the
previous one is ready. All nodes share the server core. The values have 2000 bytes, and fill a third of the nodes' memory.

A client reads 10,000 keys a second, all equally often, and stores 1000 new ones. It always uses a node that is not stopping. It does
not refill the keys that it misses, so losses accumulate. An error or a delay of one second counts as a miss for all 100 reads of the
batch.`, rolling}
	moveSection = section{Move, "Moving a shard", `This measures how fast a shard moves with its values of 2000 bytes, at the default limit of 256 MiB/s. The time counts from the
command until the shard has its new owner. The test then reads all values from the new owner.

During the move, an open loop sends 10,000 gets a second for another shard to either the sender or the receiver. That node has the
server core. The other two nodes share the load core with the generator, which sleeps between requests, and has real-time priority
if the benchmark runs as root.`, move}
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
	w.table([]string{"", "on disk", "µs per key: " + NoTier, WithTier, "ratio"}, rows)
}

func diskHits(w *writer, r *Run) {
	w.byPoint(r, []string{"", "disk hits/s", "read from the device per hit", "processor, µs", "p50, µs", "p99"}, func(p *Point) []string {
		return []string{p.Case, thousands(p.Median(KeysPerSecond)), size(p.Median(FromDevice)), number(p.Median(CPU), 0),
			number(p.Median(P50), 0), number(p.Median(P99), 0) + w.goal("p99 of disk hits, "+p.Case, p.Median(P99) < 2000, "< 2000")}
	})
}

func tenfold(w *writer, r *Run) {
	w.byPoint(r, []string{"", "hits", "gets/s", "on disk", "memory limit", "resident memory / limit"}, func(p *Point) []string {
		hits, resident := percent(p.Median(Hits), 2), percent(p.Median(RSS)/p.Median(Limit), 1)
		if p.Server == r.Servers[0].Name && p.Case == WithTier {
			hits += w.goal("hit ratio with a disk tier", p.Median(Hits) >= 0.95, "≥ 95 %")
			resident = w.ofLimit(p, "resident memory with a disk tier")
		}
		return []string{p.Server + ", " + p.Case, hits, thousands(p.Median(KeysPerSecond)), size(p.Median(OnDisk)), size(p.Median(Limit)), resident}
	})
}

func restart(w *writer, r *Run) {
	w.byPoint(r, []string{"", "on disk", "time to stop", "time to serve again", "hits before", "hits after"}, func(p *Point) []string {
		took := seconds(p.Median(Took))
		if p.Case == CleanStop {
			took += w.goal("first hit after a restart", p.Median(Took) <= 3e6, "≤ 3 s")
		}
		return []string{p.Case, size(p.Median(OnDisk)), seconds(p.Median(Stopping)), took, percent(p.Median(HitsBefore), 1), percent(p.Median(Hits), 1)}
	})
}

func rolling(w *writer, r *Run) {
	w.byPoint(r, []string{"values", "balanced again after", "hits before", "hits in the worst second / before", "hits after", "failed reads", "slowest read"}, func(p *Point) []string {
		worst := ratio(p, HitsWorst, p, HitsBefore).median
		return []string{size(p.Median(Held)), seconds(p.Median(Took)), percent(p.Median(HitsBefore), 1),
			percent(worst, 1) + w.goal("hit rate in a rolling restart", worst >= 0.95, "≥ 95 %"),
			percent(p.Median(Hits), 1), number(p.Median(Failed), 0), seconds(p.Median(Max))}
	})
}

func move(w *writer, r *Run) {
	w.byPoint(r, []string{"gets go to the", "shard size", "MiB/s", "core used", "p99 before, µs", "p99 during", "during / before"}, func(p *Point) []string {
		speed, slower := ratio(p, Moved, p, Took).median*1e6/(1<<20), ratio(p, P99, p, P99Before).median
		return []string{p.Case, size(p.Median(Moved)), number(speed, 0) + w.goal("speed of a move, gets at the "+p.Case, speed >= 200, "≥ 200"),
			percent(p.Median(Busy), 0), number(p.Median(P99Before), 0), number(p.Median(P99), 0), number(slower, 1) + w.goal("p99 during a move, at the "+p.Case, slower < 3, "< 3")}
	})
}
