package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

// The retries of requests that are safe to repeat.

// acceptFunc judges the reply to the request with the index i.
type acceptFunc func(on *conn.Conn, i int, rep *conn.Reply) error

// retry sends requests that are safe to repeat, all at once, until accept takes the
// reply to each of them, or an error is final. It returns the last error of each
// request. ctx must have a deadline.
func (w *writePath) retry(ctx context.Context, reqs []*protocol.Request, accept acceptFunc) []error {
	return w.retryWhile(ctx, always, reqs, accept)
}

func always() bool { return true }

// retryWhile is retry that also ends if more returns false after a round.
func (w *writePath) retryWhile(ctx context.Context, more func() bool, reqs []*protocol.Request, accept acceptFunc) []error {
	round := func(open []int, errs []error) { w.round(ctx, reqs, open, errs, accept) }
	return w.retryRounds(ctx, len(reqs), func(int) bool { return more() }, round)
}

// retryRounds is retry for n requests that round sends. It also ends if more returns false for all that have failed in a round.
func (w *writePath) retryRounds(ctx context.Context, n int, more func(i int) bool, round func(open []int, errs []error)) []error {
	errs, open := make([]error, n), indexes(n)
	for pauses := (routing.Backoff{}); ; {
		round(open, errs)
		failed := open[:0]
		for _, i := range open {
			if errs[i] != nil && retryable(errs[i]) {
				failed = append(failed, i)
			}
		}
		open = failed
		if !slices.ContainsFunc(open, more) || !pauses.Wait(ctx, w.router, routing.Unlimited) {
			return errs
		}
	}
}

// indexes returns the numbers below n.
func indexes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// round sends the open requests once, all at once.
func (w *writePath) round(ctx context.Context, reqs []*protocol.Request, open []int, errs []error, accept acceptFunc) {
	w.roundOf(ctx, func(i int) (*protocol.Request, []byte) { return reqs[i], nil }, open, errs, accept)
}

// requestFunc returns the request with the index i. With a key, several indexes may share one.
type requestFunc func(i int) (_ *protocol.Request, key []byte)

func (w *writePath) roundOf(ctx context.Context, request requestFunc, open []int, errs []error, accept acceptFunc) {
	batch := routing.NewBatch(len(open), 0)
	defer batch.Release()
	items := batch.Items
	for n, i := range open {
		items[n].Request, items[n].Key = request(i)
	}
	w.router.DoWrites(ctx, items, w.o.RequestTimeout, nil)
	for n, i := range open {
		it := &items[n]
		err := it.Err
		if err == nil {
			err = accept(it.On, i, &it.Reply)
		}
		if err != nil {
			err = keepCause(err, errs[i])
		}
		errs[i] = err
	}
}

// keepCause keeps the previous error if the new one only reports that a context ended.
func keepCause(err, before error) error {
	if before != nil && base.IsContextEnd(err) && !base.IsContextEnd(before) {
		return fmt.Errorf("%w; before that: %w", err, before)
	}
	return err
}

// retryable reports whether a request that is safe to repeat should be sent again.
func retryable(err error) bool {
	var se *ServerError
	var te *TransportError
	switch {
	case errors.As(err, &te):
		return !errors.Is(err, ErrClosed) && !base.IsContextEnd(err)
	case errors.As(err, &se):
		return true
	}
	return false
}

// retryContext limits the retries of a caller without a deadline to Options.RetryFor.
func (w *writePath) retryContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, w.o.RetryFor)
}

// awaitsTakeover reports whether an update that began at some time should go on waiting, because other nodes may still take over.
func (w *writePath) awaitsTakeover(began time.Time, o *updateOptions) bool {
	if o.retryFor >= 0 {
		return time.Since(began) < o.retryFor
	}
	// Intents on tags have no owner that could count as lost. So while updates keep giving up, the next one does not wait either.
	if last := w.gaveUp.Load(); time.Since(began) >= w.o.RetryFor || last != nil && time.Since(*last) < w.o.RetryFor {
		w.gaveUp.Store(new(time.Now()))
		return false
	}
	return w.router.Status().Routed && w.router.Status().LostFor < w.o.RetryFor && w.router.Status().AwayFor < w.o.SettleTimeout
}
