package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
)

// A clean stop, including the exit of the process, fits into --drain-timeout. The default is 10 s, because
// `docker stop` kills the process after that time. It is divided like this:
//
//	until 7 s  the node serves: load balancers notice that it stops, and its shards move to other nodes
//	until 8 s  clients read their last replies, and the values of shards that stay are saved
//	until 9 s  the session is released, and the directory is closed
//
// Usually each part ends much earlier.

const (
	// hangLimit is how long a step may run after its context has ended. Only a disk that hangs takes longer.
	hangLimit = 500 * time.Millisecond
	// lastLinesLimit is how long the end of the process waits for a reader of the log.
	lastLinesLimit = 250 * time.Millisecond
)

// stopTimes limit the parts of a clean stop.
type stopTimes struct {
	delay   time.Duration // --stop-delay
	limit   time.Duration // --drain-timeout
	reserve time.Duration // kept for each part that follows
}

func newStopTimes(c *config.Config) stopTimes {
	return stopTimes{c.StopDelay, c.DrainTimeout, min(c.DrainTimeout/10, time.Second)}
}

var errStopTooSlow = errors.New("not finished within --drain-timeout")

// exceeded is the error of a part that took too long.
func (s *stopTimes) exceeded() error {
	return fmt.Errorf("%w %v", errStopTooSlow, s.limit)
}

// warnStopDelay warns if the stop delay that the user wants is longer than a stop can be.
func (c *Command) warnStopDelay() {
	s := newStopTimes(&c.Config)
	if longest := s.limit - 3*s.reserve; c.Config.IsGiven("stop-delay") && s.delay > longest {
		c.log.Warn("the stop delay does not fit into --drain-timeout, which limits the whole stop; using a shorter delay",
			"wanted", s.delay, "stop_delay", longest, "drain_timeout", s.limit)
	}
}

// Close stops what Run started, in reverse order, within the drain timeout. Steps that did not start are
// skipped, and a second call does nothing.
func (c *Command) Close() error {
	times := newStopTimes(&c.Config)
	defer c.stderr.flush(lastLinesLimit)
	ctx, cancel := context.WithTimeoutCause(context.Background(), times.limit-times.reserve, times.exceeded())
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- c.stop(ctx) }()
	return awaitStop(ctx, result)
}

// awaitStop gives up on a step that hangs.
func awaitStop(ctx context.Context, result <-chan error) error {
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-result:
		return err
	case <-time.After(hangLimit):
		return fmt.Errorf("stop: %w", context.Cause(ctx))
	}
}

func (c *Command) stop(ctx context.Context) error {
	var errs []error
	if c.service != nil && !c.closed {
		c.closed = true // keep c.service: Addr may be called meanwhile
		c.log.Info("stopping")
		c.notifySystemd("STOPPING=1")
		// The server asks the keeper to clear the notes of shards without open intents, so the
		// keeper must stay open until the server has stopped.
		if err := c.service.Stop(ctx); err != nil {
			errs = append(errs, fmt.Errorf("stop: %w", err))
		}
		if c.served != nil {
			if err := <-c.served; err != nil {
				errs = append(errs, err)
			}
		}
		defer c.log.Info("stopped")
	}
	if c.keeper != nil {
		// Close the directory last: its lock keeps the next process from serving before
		// this one has stopped.
		if err := c.keeper.Close(); err != nil {
			errs = append(errs, err)
		}
		c.keeper = nil
	}
	return errors.Join(errs...)
}

// Stop stops the client port first: this clears the notes of shards without open intents, which the
// cluster must record. The admin port is last, so that /readyz and the metrics work while connections
// are drained.
func (p ports) Stop(ctx context.Context) error {
	end, _ := ctx.Deadline()
	p.retire(ctx, end.Add(-2*p.stop.reserve))
	reading, cancel := context.WithDeadlineCause(ctx, end.Add(-p.stop.reserve), p.stop.exceeded())
	defer cancel()
	if p.member != nil {
		p.member.servedUntil = time.Now()
	}
	err := errors.Join(p.clients.Stop(reading), p.unlockDisk())
	if p.member != nil {
		err = errors.Join(err, p.member.unsaved, p.member.Stop(ctx))
	}
	if p.admin != nil {
		err = errors.Join(err, p.admin.Stop(ctx))
	}
	return err
}

// retire makes /readyz report the stop, and keeps the node serving until its shards have moved and its clients know that.
// If something polls /readyz, it also waits for the stop delay, so that load balancers stop sending clients.
func (p ports) retire(ctx context.Context, end time.Time) {
	p.clients.AnnounceStop()
	delay := time.Duration(0)
	if p.admin != nil && p.admin.Watched() {
		delay = min(p.stop.delay, time.Until(end))
	}
	noticed := time.After(delay)
	if p.member != nil {
		p.member.Drain(ctx)
		serving, cancel := context.WithDeadline(ctx, end)
		defer cancel()
		p.clients.AwaitNewMaps(serving)
	}
	select {
	case <-noticed:
	case <-ctx.Done():
	}
}
