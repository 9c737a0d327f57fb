package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// health records whether a node replies, so that requests do not wait one after the other for a node that
// does not. While it is in trouble, one probe at a time finds out when it replies again.
//
//	Case untried → unproven:                the address may lead nowhere from here, see adopt. The probe starts.
//	Case untried, replying → suspect:       a request got no reply, or no connection. The probe starts.
//	Case suspect, unproven → unreachable:   the probe was refused. Other nodes forward to this one.
//	Case any of these → silent:             the probe got no reply in RequestTimeout. Nothing is sent any more.
//	Case any → replying:                    a request or the probe got a reply.
//
// A slow node that still replies in time is not silent, because each reply counts, to the probe as to any
// request.
type health struct {
	state   atomic.Int32
	replied atomic.Bool // at least once
	probed  atomic.Bool // a probe is under way
}

const (
	stateUntried int32 = iota
	stateReplying
	stateSuspect
	stateUnproven
	stateUnreachable
	stateSilent
)

// errSilent is the reason why nothing was sent to a silent node.
var errSilent = errors.New("the node stopped replying; the client probes it until it replies again")

func (h *health) is(state int32) bool { return h.state.Load() == state }

// inTrouble reports whether a request to the node got no reply, and none has got one since.
func (h *health) inTrouble() bool { return h.trouble() > 0 }

// trouble is 0 for a node that is not in trouble, and else higher the worse it is.
func (h *health) trouble() int32 { return max(h.state.Load()-stateReplying, 0) }

// heard is called for each reply.
func (c *Client) heard(n *node) {
	if n.health.is(stateReplying) && c.lost.Load() == nil {
		return
	}
	c.lost.Store(nil)
	n.health.replied.Store(true)
	if n.health.state.Swap(stateReplying) == stateSilent {
		c.o.Logger.Info("leasecache: the node is replying again", "addr", n.shared.addr)
	}
}

// unanswered is called for each request without a reply. err says why.
func (c *Client) unanswered(n *node, err error) {
	for _, other := range []error{errSilent, errNodeRemoved, errGarbage, context.Canceled, ErrClosed, ErrLogin, ErrTLS, ErrOtherCluster} {
		if errors.Is(err, other) {
			return
		}
	}
	now := time.Now()
	c.lost.CompareAndSwap(nil, &now)
	if !n.health.inTrouble() {
		c.startProbe(n, stateSuspect)
	}
}

// startProbe puts a node into a state of trouble, and starts its probe.
func (c *Client) startProbe(n *node, state int32) {
	n.health.state.Store(state)
	if n.health.probed.CompareAndSwap(false, true) && !c.nodes.start(func() { c.probe(n) }) {
		n.health.probed.Store(false)
	}
}

// maxProbePause is the longest time between two probes of a node that has replied before. A node that never
// did may have an address that leads nowhere from here, so its probes become rare.
const maxProbePause = time.Second

// probe asks a node for the shard map until any request gets a reply. It uses a connection of its own,
// because the replies on the others may be late for the requests before it.
func (c *Client) probe(n *node) {
	ctx := n.shared.ctx // ends with the node
	for pause := minBackoff; sleep(ctx, jitter(pause)); pause *= 2 {
		if !n.health.inTrouble() {
			n.health.probed.Store(false)
			if !n.health.inTrouble() || !n.health.probed.CompareAndSwap(false, true) {
				return
			}
		}
		if n.health.replied.Load() || len(c.table.Load().nodes) == 1 {
			pause = min(pause, maxProbePause)
		} else {
			pause = min(pause, 30*maxProbePause)
		}
		before := n.health.state.Load()
		now := c.probeOnce(ctx, n)
		switch {
		case now == stateReplying:
			c.heard(n)
		case before == stateReplying || !n.health.state.CompareAndSwap(before, now):
			// A request got a reply meanwhile.
		case now == stateSilent && before != stateSilent:
			c.o.Logger.Warn("leasecache: the node is not replying; it gets no requests until a probe succeeds", "addr", n.shared.addr)
		}
	}
}

// probeOnce returns the state of a node. Each step of the probe has as much time as the same step of any
// other request, so a node that is good for them is never silent.
func (c *Client) probeOnce(ctx context.Context, n *node) int32 {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, c.o.DialTimeout+c.o.RequestTimeout)
	defer cancel()
	_, err := c.clusterAt(ctx, n.shared.addr, slog.New(slog.DiscardHandler))
	var te *TransportError
	switch {
	case err == nil || !errors.As(err, &te):
		return stateReplying
	case time.Since(began) >= min(c.o.RequestTimeout, c.o.DialTimeout):
		return stateSilent
	}
	return stateUnreachable
}

// awayFor returns for how long no node at all has replied, although the client asked.
func (c *Client) awayFor() time.Duration {
	if since := c.lost.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// awaySince is called after requests that were sent at start: if the first error is theirs, the outage began
// then, and not when their time was over.
func (c *Client) awaySince(start time.Time) {
	if since := c.lost.Load(); since != nil && start.Before(*since) {
		c.lost.CompareAndSwap(since, &start)
	}
}

// leaveTime returns how long a read through the cache may take, at most limit, and notes in w when it ends.
// A caller with a deadline must have time left to ask the database, even if it is the first to find that the
// cache does not reply. A read that waits for another reader's load is not limited: the cache has replied to
// it just before. Nor is one with RequireCache, which does not ask the database.
func (c *Client) leaveTime(ctx context.Context, r *protocol.Request, limit time.Duration, w *route) time.Duration {
	end, ok := ctx.Deadline()
	if !ok || c.o.RequireCache || r.Verb != protocol.VerbLG || r.Wait > 0 || limit >= unlimited { // an unlimited read is not for Get
		return limit
	}
	part := time.Until(end) / 2
	w.until = end.Add(-part)
	return min(limit, part)
}

// connectTo returns a connection to the node of w. After an error, nothing was sent.
func (c *Client) connectTo(ctx context.Context, via lane, w *route, patient bool) (*conn, error) {
	if w.node.health.is(stateSilent) {
		return nil, &TransportError{Addr: w.node.shared.addr, Err: errSilent}
	}
	p := w.node.pool(via)
	if w.batched {
		if on := p.getAtOnce(); on != nil {
			return on, nil
		}
	}
	if via == writeLane && p.leastLoaded() == nil {
		if spare := w.node.shared.leastLoaded(); spare != nil {
			return p.getOr(ctx, spare), nil
		}
	}
	if w.until.IsZero() || p.complete() {
		return p.get(ctx, patient)
	}
	within, cancel := context.WithDeadline(ctx, w.until)
	defer cancel()
	on, err := p.get(within, patient)
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		err = &TransportError{Addr: p.addr, Err: fmt.Errorf("timed out waiting for a connection: %w", os.ErrDeadlineExceeded)}
	}
	return on, err
}

// complete reports whether all places have a connection, so that get does not wait.
func (p *pool) complete() bool {
	for i := range p.places {
		if p.places[i].live() == nil {
			return false
		}
	}
	return true
}
