package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
)

// The retries of requests that are safe to repeat.

// retry sends requests that are safe to repeat, all at once, until accept takes the
// reply to each of them, or an error is final. It returns the last error of each
// request. ctx must have a deadline.
func (c *Client) retry(ctx context.Context, reqs []*protocol.Request, accept func(on *conn.Conn, i int, rep *conn.Reply) error) []error {
	return c.retryWhile(ctx, always, reqs, accept)
}

func always() bool { return true }

// retryWhile is retry that also ends if more returns false after a round.
func (c *Client) retryWhile(ctx context.Context, more func() bool, reqs []*protocol.Request, accept func(on *conn.Conn, i int, rep *conn.Reply) error) []error {
	errs := make([]error, len(reqs))
	open := make([]int, len(reqs))
	for i := range open {
		open[i] = i
	}
	for pauses := (backoff{}); ; {
		c.round(ctx, reqs, open, errs, accept)
		failed := open[:0]
		for _, i := range open {
			if errs[i] != nil && retryable(errs[i]) {
				failed = append(failed, i)
			}
		}
		open = failed
		if len(open) == 0 || !more() || !pauses.wait(ctx, c, unlimited) {
			return errs
		}
	}
}

// round sends the open requests once, all at once.
func (c *Client) round(ctx context.Context, reqs []*protocol.Request, open []int, errs []error, accept func(*conn.Conn, int, *conn.Reply) error) {
	items := make([]item, len(open))
	for n, i := range open {
		items[n].req = reqs[i]
	}
	c.doWrites(ctx, items, c.o.RequestTimeout, nil)
	for n, i := range open {
		it := &items[n]
		err := it.err
		if err == nil {
			err = accept(it.on, i, &it.rep)
		}
		if err != nil {
			err = keepCause(err, errs[i])
		}
		errs[i] = err
	}
}

// keepCause keeps the previous error if the new one only reports that a context ended.
func keepCause(err, before error) error {
	if before != nil && isContextEnd(err) && !isContextEnd(before) {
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
		return !errors.Is(err, ErrClosed) && !isContextEnd(err)
	case errors.As(err, &se):
		return true
	}
	return false
}

// retryContext limits the retries of a caller without a deadline to Options.RetryFor.
func (c *Client) retryContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.o.RetryFor)
}

// backoff has the pauses between attempts. They double from minBackoff to a second, and begin anew with each new shard map.
type backoff struct {
	next  time.Duration
	table *table // at the end of the last pause
}

// wait waits for the next pause, but no longer than most. It returns false if ctx ended first.
func (b *backoff) wait(ctx context.Context, c *Client, most time.Duration) bool {
	pause := max(conn.MinBackoff, b.next)
	b.next = min(2*pause, time.Second)
	timer := time.NewTimer(conn.Jitter(min(pause, most)))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-cmp.Or(b.table, c.table.Load()).replaced:
		b.next = 0
	case <-ctx.Done():
		return false
	}
	b.table = c.table.Load()
	return true
}

// sleep waits for d. It returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
