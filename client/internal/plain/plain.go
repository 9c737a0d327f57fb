// Package plain sends the requests of package store, which are memcached's meta commands. Their values are no copies, so a
// change is repeated only if it certainly had no effect:
//
//	1: a counter is raised, and the reply is lost. 2: it is raised again.
package plain

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/protocol"
)

// The errors of Sender.Do, beside the router's. Package store exports the first five, and describes them.
var (
	ErrOutcomeUnknown = errors.New("leasecache: it is unknown whether the change was made")
	ErrTooLarge       = errors.New("leasecache: the value is too large")
	ErrFull           = errors.New("leasecache: the room for durable values is full")
	ErrDisk           = errors.New("leasecache: a disk for durable values is full or fails")
	ErrNotDurable     = errors.New("leasecache: the name is not durable")
	// ErrRemoved follows a request that depends on the stored value, and that was not executed.
	ErrRemoved = errors.New("the node may have removed the value")
)

// Config has what a Transport needs of its client.
type Config struct {
	Router                   *routing.Router
	Warnings                 *warning.Log
	Namespace                conn.Namespace
	RequestTimeout, RetryFor time.Duration
	MaxValue                 int

	// These two are as in routing.Config.
	Unanswered func(error) (sent, ok bool)
	ReplyError func(*conn.Reply) error
	// Transient reports whether a request that has failed may succeed soon.
	Transient func(error) bool
	// Report sends counts for the dashboard. It may be nil.
	Report func(prefix string, report []byte)
}

// Transport serves all stores of a client. It is safe for concurrent use.
type Transport struct {
	Config
	Locks  Locks
	InUse  atomic.Bool // the client has a store
	stores storeTable
	reread sharedReread
}

// Sender sends the requests of one store.
type Sender struct {
	*Transport
	End     time.Time // unless it is zero, it replaces the TTL of each attempt
	MayLose bool      // writes need no durable name
	counts  *counters
}

// Sender returns the sender for a store with this name.
func (t *Transport) Sender(name string) Sender {
	t.InUse.Store(true)
	return Sender{Transport: t, counts: t.stores.of(name)}
}

// Do sends a meta command to the owner of its key. It goes on through a takeover. An error line is an error.
func (s Sender) Do(ctx context.Context, r *protocol.Request) (conn.Reply, error) {
	deps.RecorderOf(ctx).Uncache() // nothing would invalidate a loader's value when this one changes
	began := time.Now()
	for pauses := (routing.Backoff{}); ; {
		if !s.End.IsZero() {
			r.TTL = exptimeAt(s.End)
		}
		rep, err := s.try(ctx, r)
		again := err != nil && s.mayRepeat(&rep, err) && max(time.Since(began), s.Router.LostFor(r.Key)) < s.RetryFor
		if again && !pauses.Wait(ctx, s.Router, routing.Unlimited) {
			again, err = false, fmt.Errorf("%w; then: %w", err, ctx.Err())
		}
		if !again {
			s.counts.add(r.Verb, rep.Code, err)
			s.reportSoon()
			return rep, err
		}
	}
}

// Offer is Do for a request that may be left out. It makes one short attempt, and returns the zero Reply if that fails.
func (t *Transport) Offer(ctx context.Context, r *protocol.Request) conn.Reply {
	if t.Router.Owner(r.Key).InTrouble {
		return conn.Reply{}
	}
	ctx, cancel := context.WithTimeout(ctx, t.RequestTimeout/4)
	defer cancel()
	rep, err := t.try(ctx, r)
	if err != nil {
		return conn.Reply{}
	}
	return rep
}

func (t *Transport) try(ctx context.Context, r *protocol.Request) (conn.Reply, error) {
	durable := t.Router.IsDurable(r.Key)
	careful := routing.DependsOnValue(r) || durable && r.Verb != protocol.VerbMG
	if careful && t.Router.Owner(r.Key).InTrouble { // a failure would be final, so a read finds out first
		if _, err := t.send(ctx, &protocol.Request{Verb: protocol.VerbLG, Key: r.Key, Peek: true}); err != nil {
			return conn.Reply{}, err
		}
	}
	return t.send(ctx, r)
}

// send turns an error line into an error, and marks what has become of a change that has failed.
func (t *Transport) send(ctx context.Context, r *protocol.Request) (conn.Reply, error) {
	reads := r.Verb == protocol.VerbMG || r.Verb == protocol.VerbLG
	limit := t.RequestTimeout
	switch _, hasDeadline := ctx.Deadline(); {
	case reads:
	case hasDeadline: // giving up would leave the outcome unknown
		limit = routing.Unlimited
	case t.Router.IsDurable(r.Key): // the owner may have to replace its backup
		limit = max(limit, t.RetryFor)
	}
	rep, _, err := t.Router.Do(ctx, routing.StoreLane, r, limit, nil)
	sent, _ := t.Unanswered(err)
	if err == nil {
		err = t.ReplyError(&rep)
	}
	switch {
	case rep.Text == protocol.TextDurableDisk:
		err = ErrDisk
	case strings.HasPrefix(rep.Text, protocol.TextDurableSmallDisk):
		err = fmt.Errorf("%w: %s", ErrDisk, strings.TrimPrefix(rep.Text, protocol.TextDurableSmallDisk))
	case rep.Text == protocol.TextDurableAway:
		err = fmt.Errorf("%w: %w", routing.ErrUnavailable, err)
	case err == nil, reads:
	case rep.Text == protocol.TextDurableFull:
		err = ErrFull
	case strings.HasPrefix(rep.Text, protocol.TextTooLarge) && t.Router.IsDurable(r.Key):
		err = fmt.Errorf("%w: %w", ErrTooLarge, err)
	case sent, routing.MayBeDone(rep.Text):
		err = fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	case routing.MayHaveRemoved(r, &rep) && !t.Router.IsDurable(r.Key):
		err = fmt.Errorf("%w; %w", err, ErrRemoved)
	}
	return rep, err
}

// mayRepeat reports whether a request has had no effect, and may succeed soon.
func (t *Transport) mayRepeat(rep *conn.Reply, err error) bool {
	if errors.Is(err, ErrOutcomeUnknown) || errors.Is(err, ErrRemoved) || rep.Text == protocol.TextDurableAway {
		return false
	}
	return rep.Text == protocol.TextOvertaken || t.Transient(err)
}

// leastMaxItem is the lowest --max-item-size.
const leastMaxItem = 1 << 10

// AdmitSize keeps a value from a node that would reject it, because the node would also remove the stored one.
func (t *Transport) AdmitSize(ctx context.Context, on *conn.Conn, size int) error {
	if size <= leastMaxItem {
		return nil
	}
	limit, err := t.Router.MaxItem(ctx, on)
	switch {
	case err != nil:
		return err
	case size > limit:
		return fmt.Errorf("%w: it has %d bytes, and --max-item-size of %s is %d", ErrTooLarge, size, on.Addr, limit)
	case size > t.MaxValue:
		return fmt.Errorf("%w: it has %d bytes, and Options.MaxValue is %d", ErrTooLarge, size, t.MaxValue)
	}
	return nil
}
