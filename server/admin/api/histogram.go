package api

import "time"

// Bounds are the upper bounds of the buckets of a [Histogram]. One more bucket has all longer durations.
var Bounds = [...]time.Duration{
	10 * time.Microsecond, 25 * time.Microsecond, 50 * time.Microsecond,
	100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond,
	10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second,
}

// Histogram counts durations. The zero Histogram is empty.
type Histogram struct {
	Buckets    [len(Bounds) + 1]int64 `json:"buckets"` // each duration is in one of them
	SumSeconds float64                `json:"sum_seconds"`
}

// Count returns the number of durations.
func (h Histogram) Count() (n int64) {
	for _, in := range h.Buckets {
		n += in
	}
	return n
}

// Add returns the durations of both histograms.
func (h Histogram) Add(other Histogram) Histogram {
	for i, n := range other.Buckets {
		h.Buckets[i] += n
	}
	h.SumSeconds += other.SumSeconds
	return h
}

// Sub returns what was counted since an earlier reading; all of h if the count has begun again.
func (h Histogram) Sub(earlier Histogram) Histogram {
	since := Histogram{SumSeconds: h.SumSeconds - earlier.SumSeconds}
	for i, n := range earlier.Buckets {
		since.Buckets[i] = h.Buckets[i] - n
		if since.Buckets[i] < 0 {
			return h
		}
	}
	return since
}

// Mean returns the average duration; 0 if there is none.
func (h Histogram) Mean() time.Duration {
	return time.Duration(h.SumSeconds / float64(max(1, h.Count())) * float64(time.Second))
}

// Quantile estimates the duration below which the part q (0 to 1) of all are, by interpolation in its bucket. It is 0
// if there is none, and at most the last bound.
func (h Histogram) Quantile(q float64) time.Duration {
	rank, lower := q*float64(h.Count()), time.Duration(0)
	if rank == 0 {
		return 0
	}
	for i, upper := range Bounds {
		n := float64(h.Buckets[i])
		if rank <= n {
			return lower + time.Duration(rank/n*float64(upper-lower))
		}
		rank, lower = rank-n, upper
	}
	return lower
}
