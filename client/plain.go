package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

// The requests of package store are memcached's meta commands. Their values are no copies, so a change is repeated only if it
// certainly had no effect:
//
//	1: a counter is raised, and the reply is lost. 2: it is raised again.

// plainSender implements hook.Plain.
type plainSender struct {
	c      *Client
	counts *storeCounters
}

func (h hooks) Plain(name string) hook.Plain {
	h.c.hasStores.Store(true)
	return plainSender{h.c, h.c.stats.stores.of(name)}
}

func (p plainSender) RetryFor() time.Duration { return p.c.o.RetryFor }

func (p plainSender) Do(ctx context.Context, r *protocol.Request) (conn.Reply, error) {
	c := p.c
	deps.RecorderOf(ctx).Uncache() // nothing would invalidate a loader's value when this one changes
	began := time.Now()
	for pauses := (routing.Backoff{}); ; {
		rep, err := c.tryPlain(ctx, r)
		again := err != nil && mayRepeatPlain(r, err) && max(time.Since(began), c.router.LostFor(r.Key)) < c.o.RetryFor
		if again && !pauses.Wait(ctx, c.router, routing.Unlimited) {
			again, err = false, fmt.Errorf("%w; then: %w", err, ctx.Err())
		}
		if !again {
			p.counts.add(r.Verb, rep.Code, err)
			return rep, err
		}
	}
}

func (c *Client) tryPlain(ctx context.Context, r *protocol.Request) (conn.Reply, error) {
	if routing.DependsOnValue(r) && c.router.Owner(r.Key).InTrouble { // a refusal would be final, so a read finds out first
		if _, err := c.peekState(ctx, string(r.Key)); err != nil {
			return conn.Reply{}, err
		}
	}
	if c.o.Fencer != nil && (r.Verb == protocol.VerbMS || r.Verb == protocol.VerbMA) {
		return c.storeOutsideDoubt(ctx, r)
	}
	return c.sendPlain(ctx, r)
}

// sendPlain turns an error line into an error, and marks what has become of a change that has failed.
func (c *Client) sendPlain(ctx context.Context, r *protocol.Request) (conn.Reply, error) {
	limit := c.limit(ctx) // a change waits as long as it may, because giving up leaves its outcome unknown
	if r.Verb == protocol.VerbMG {
		limit = c.o.RequestTimeout
	}
	rep, _, err := c.router.Do(ctx, routing.StoreLane, r, limit, nil)
	sent, _ := transportOutcome(err)
	if err == nil {
		err = replyError(&rep)
	}
	switch {
	case err == nil, r.Verb == protocol.VerbMG:
	case sent, routing.MayBeDone(rep.Text):
		err = fmt.Errorf("%w: %w", hook.ErrOutcomeUnknown, err)
	case routing.MayHaveRemoved(r, &rep):
		err = fmt.Errorf("%w; %w", err, hook.ErrRemoved)
	}
	return rep, err
}

// mayRepeatPlain reports whether a request has had no effect, and may succeed soon.
func mayRepeatPlain(r *protocol.Request, err error) bool {
	if errors.Is(err, hook.ErrOutcomeUnknown) || errors.Is(err, hook.ErrRemoved) || wrongServer(err) {
		return false
	}
	se, refused := errors.AsType[*ServerError](err)
	overtaken := refused && r.Verb == protocol.VerbMS && se.Message == protocol.TextOvertaken
	return overtaken || notServed(err)
}

// admit is routing.Config.Admit.
func (c *Client) admit(ctx context.Context, on *conn.Conn, r *protocol.Request) error {
	if r.Verb == protocol.VerbMS {
		return c.admitSize(ctx, on, len(r.Body))
	}
	return c.admitRead(ctx, on, r)
}

// leastMaxItem is the lowest --max-item-size.
const leastMaxItem = 1 << 10

// admitSize keeps a value from a node that would reject it, because the node would also remove the stored one.
func (c *Client) admitSize(ctx context.Context, on *conn.Conn, size int) error {
	if size <= leastMaxItem {
		return nil
	}
	limit, err := c.router.MaxItem(ctx, on)
	switch {
	case err != nil:
		return err
	case size > limit:
		return fmt.Errorf("%w: it has %d bytes, and --max-item-size of %s is %d", hook.ErrTooLarge, size, on.Addr, limit)
	case size > c.o.MaxValue:
		return fmt.Errorf("%w: it has %d bytes, and Options.MaxValue is %d", hook.ErrTooLarge, size, c.o.MaxValue)
	}
	return nil
}
