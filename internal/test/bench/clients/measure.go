package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// call is what a caller does once. n is a random number that is not negative.
type call func(ctx context.Context, n int64) error

// trial has the two sides of a row.
type trial struct {
	ours, theirs call
	pause        time.Duration           // before each call
	check        func(calls int64) error // follows each of our rounds, and fails if its calls have not done what the row says
}

// cost is what one call has taken, in microseconds, or a ratio of two such.
type cost struct{ wall, processor float64 }

// compare returns the medians of our costs, and of their ratios to the rival's in the same turn. So other load on the machine
// affects both alike. The first turn, in which connections are opened, does not count.
func (t *trial) compare(ctx context.Context, callers int, o options) (ours, ratio cost, err error) {
	var all, ratios []cost
	for range o.turns + 1 {
		ours, err := t.measureOurs(ctx, callers, o.round)
		if err != nil {
			return cost{}, cost{}, err
		}
		theirs, _, err := t.measure(ctx, t.theirs, callers, o.round)
		if err != nil {
			return cost{}, cost{}, err
		}
		all, ratios = append(all, ours), append(ratios, cost{ours.wall / theirs.wall, ours.processor / theirs.processor})
	}
	return median(all[1:]), median(ratios[1:]), nil
}

func (t *trial) measureOurs(ctx context.Context, callers int, round time.Duration) (cost, error) {
	c, calls, err := t.measure(ctx, t.ours, callers, round)
	if err != nil {
		return c, err
	}
	return c, t.check(calls)
}

// measure calls f for the length of a round. Each call has a context that can be cancelled, as that of a request can.
func (t *trial) measure(ctx context.Context, f call, callers int, round time.Duration) (_ cost, calls int64, _ error) {
	runtime.GC()
	var running sync.WaitGroup
	var done, paused atomic.Int64
	errs := make([]error, callers)
	began, used := time.Now(), processorTime()
	for i := range callers {
		running.Go(func() {
			for more := true; more; more = errs[i] == nil && time.Since(began) < round {
				if t.pause > 0 {
					before := time.Now()
					time.Sleep(t.pause)
					paused.Add(int64(time.Since(before)))
				}
				request, cancel := context.WithCancel(context.Background())
				errs[i] = f(request, rand.Int64())
				cancel()
				done.Add(1)
			}
		})
	}
	running.Wait()
	wall, processor := time.Since(began)-time.Duration(paused.Load()), processorTime()-used
	perCall := func(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) / float64(done.Load()) }
	return cost{perCall(wall), perCall(processor)}, done.Load(), errors.Join(append(errs, ctx.Err())...)
}

// processorTime is what this process has used.
func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // never fails with these arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func median(costs []cost) cost {
	var wall, processor []float64
	for _, c := range costs {
		wall, processor = append(wall, c.wall), append(processor, c.processor)
	}
	slices.Sort(wall)
	slices.Sort(processor)
	return cost{wall[len(wall)/2], processor[len(processor)/2]}
}
