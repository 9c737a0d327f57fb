package client

import (
	"context"

	"github.com/leasecache/leasecache/protocol"
)

// sweep is an lt or an lp, which is acknowledged only when it has reached all shards. While one node hangs, each repetition would
// empty the others again. So after a few attempts, a probe must succeed before the next one.
type sweep struct {
	target
	arrivals int // the attempts that may have been executed in some shards
}

const (
	// blindSweeps is two, because the first attempt may have gone to the node that hangs.
	blindSweeps = 2
	// sweepBatch is small, because all replies are due within one Options.RequestTimeout.
	sweepBatch = 16
)

// retrySweeps is retryWhile for sweeps.
func (w *writePath) retrySweeps(ctx context.Context, more func() bool, sweeps []sweep) []error {
	round := func(open []int, errs []error) { w.sweepOnce(ctx, sweeps, open, errs) }
	return w.retryRounds(ctx, len(sweeps), func(int) bool { return more() }, round)
}

// sweepOnce is round for sweeps.
func (w *writePath) sweepOnce(ctx context.Context, sweeps []sweep, open []int, errs []error) {
	reqs := make([]*protocol.Request, len(sweeps))
	for _, i := range open {
		s := &sweeps[i]
		reqs[i] = s.request()
		reqs[i].Peek = s.arrivals >= blindSweeps
	}
	w.round(ctx, reqs, open, errs, ackError)
	var probed []int
	for _, i := range open {
		switch sent, unanswered := transportOutcome(errs[i]); {
		case reqs[i].Peek && (errs[i] == nil || isRejected(errs[i])): // a rejection must be that of the real request
			reqs[i].Peek = false
			probed = append(probed, i)
		case sent || !unanswered:
			sweeps[i].arrivals++
		}
	}
	w.round(ctx, reqs, probed, errs, ackError)
}
