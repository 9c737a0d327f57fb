// Package load sends requests in an open loop: each has a scheduled time, whether or not the earlier ones have returned.
//
// The latency of a request counts from that time, and not from when it was sent. Otherwise a server that stalls would hold back the
// very requests that show the stall (coordinated omission).
package load

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/leasecache/leasecache/internal/nap"
)

// Plan says when requests are due.
type Plan struct {
	Rate     int // per second
	Duration time.Duration
	Workers  int           // maximum number of requests in flight
	Timeout  time.Duration // a request that is this late fails without being sent
}

// Result describes all requests that were due, also the failed ones.
type Result struct {
	Requests, Failed int64
	FirstError       error
	Took             time.Duration

	micros *hdrhistogram.Histogram
}

// Latency returns a percentile, from 0 to 100.
func (r *Result) Latency(percentile float64) time.Duration {
	return time.Duration(r.micros.ValueAtQuantile(percentile)) * time.Microsecond
}

const maxLatency = time.Hour

var errBehind = errors.New("not sent in time: the rate is too high for the cache or for this machine")

// Run calls request by the plan. If ctx ends, it waits for the calls in flight, and returns the result so far.
func (p Plan) Run(ctx context.Context, request func() error) *Result {
	var mu sync.Mutex // guards r
	r := &Result{micros: hdrhistogram.New(1, maxLatency.Microseconds(), 3)}
	var taken atomic.Int64
	var workers sync.WaitGroup
	start := time.Now()
	for range p.Workers {
		workers.Go(func() {
			for {
				due := time.Duration(float64(taken.Add(1)-1) * float64(time.Second) / float64(p.Rate))
				late := time.Since(start) - due
				if due >= p.Duration || ctx.Err() != nil {
					return
				}
				if late < 0 && nap.Sleep(ctx, -late) != nil {
					return
				}
				err := errBehind
				if late < p.Timeout {
					err = request()
				}
				latency := time.Since(start) - due
				mu.Lock()
				r.add(latency, err)
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	r.Took = time.Since(start)
	if ctx.Err() == nil {
		r.Took = max(r.Took, p.Duration)
	}
	return r
}

func (r *Result) add(latency time.Duration, err error) {
	_ = r.micros.RecordValue(min(latency, maxLatency).Microseconds()) // it is in range
	r.Requests++
	if err != nil {
		r.Failed++
		r.FirstError = cmp.Or(r.FirstError, err)
	}
}
