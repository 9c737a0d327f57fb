// Package latency counts durations without a lock. Unlike Prometheus' histograms it takes weights, for samples.
package latency

import (
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// Histogram has the buckets of api.Bounds. The zero Histogram is empty.
type Histogram struct {
	buckets [len(api.Bounds) + 1]atomic.Int64
	sum     atomic.Int64 // in units
}

// unit keeps the sum from overflowing: in nanoseconds, 10,000 waiting readers would fill it in eleven days.
const unit = time.Microsecond

// Add counts a duration so many times.
func (h *Histogram) Add(d time.Duration, times int) {
	i := 0
	for i < len(api.Bounds) && d > api.Bounds[i] {
		i++
	}
	h.buckets[i].Add(int64(times))
	h.sum.Add(int64((max(0, d)*time.Duration(times) + unit/2) / unit))
}

// Read returns the counts so far.
func (h *Histogram) Read() api.Histogram {
	out := api.Histogram{SumSeconds: float64(h.sum.Load()) * unit.Seconds()}
	for i := range h.buckets {
		out.Buckets[i] = h.buckets[i].Load()
	}
	return out
}
