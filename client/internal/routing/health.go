package routing

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/internal/nap"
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
	replied atomic.Bool               // at least once
	late    atomic.Bool               // a request has timed out since the last reply
	probed  atomic.Bool               // a probe is under way
	lost    atomic.Pointer[time.Time] // since when no node serves its shards; see noteLoss

	watched, mute atomic.Bool // see skipsMuteOwner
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

// hangs reports whether a node that used to reply lets requests wait. One that has stopped or crashed does not: it closes its connections.
func (h *health) hangs() bool {
	return h.replied.Load() && (h.is(stateSilent) || h.inTrouble() && h.late.Load())
}

// trouble rates the trouble of a node: 0 for none, and higher the worse it is.
func (h *health) trouble() int32 { return max(h.state.Load()-stateReplying, 0) }

// heard records that a node has replied, which ends its outage.
func (rt *Router) heard(n *node) {
	if n.health.mute.Load() {
		n.health.mute.Store(false)
	}
	if n.health.is(stateReplying) && rt.lost.Load() == nil {
		return
	}
	rt.lost.Store(nil)
	n.health.replied.Store(true)
	n.health.late.Store(false)
	switch n.health.state.Swap(stateReplying) {
	case stateUnreachable:
		n.endBackoff()
	case stateSilent:
		rt.config.Logger.Info("leasecache: the node is replying again", "addr", n.shared.Addr)
	}
}

// unanswered records that a request to a node got no reply, and begins to probe that node. err says why.
func (rt *Router) unanswered(n *node, err error) {
	for _, other := range []error{errSilent, errNodeRemoved, conn.ErrGarbage, context.Canceled, ErrClosed, conn.ErrLogin, conn.ErrTLS, ErrOtherCluster} {
		if errors.Is(err, other) {
			return
		}
	}
	now := time.Now()
	rt.lost.CompareAndSwap(nil, &now)
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
		n.health.late.Store(true)
	}
	if !n.health.inTrouble() {
		rt.startProbe(n, stateSuspect)
	}
}

// startProbe puts a node into a state of trouble, and starts its probe.
func (rt *Router) startProbe(n *node, state int32) {
	n.health.state.Store(state)
	if n.health.probed.CompareAndSwap(false, true) && !rt.nodes.start(func() { rt.probe(n) }) {
		n.health.probed.Store(false)
	}
}

// maxProbePause is the longest time between two probes of a node that has replied before. A node that never
// did may have an address that leads nowhere from here, so its probes become rare.
const maxProbePause = time.Second

// probe asks a node for the shard map until any request gets a reply. It uses a connection of its own,
// because the replies on the others may be late for the requests before it.
func (rt *Router) probe(n *node) {
	ctx := n.shared.Context() // ends with the node
	began, pause := time.Now(), conn.MinBackoff
	if rt.hasSilentConn(n) {
		pause = time.Millisecond // before the request that has timed out is repeated
	}
	for ; nap.Sleep(ctx, conn.Jitter(pause)) == nil; pause = max(2*pause, conn.MinBackoff) {
		stillDue := n.silentFor() > time.Since(began) // the reply to a caller with a short deadline
		if !n.health.inTrouble() && !stillDue {
			n.health.probed.Store(false)
			if !n.health.inTrouble() || !n.health.probed.CompareAndSwap(false, true) {
				return
			}
		}
		if n.health.replied.Load() || len(rt.table.Load().nodes) == 1 {
			pause = min(pause, maxProbePause)
		} else {
			pause = min(pause, 30*maxProbePause)
		}
		if n.health.replied.Load() && n.health.is(stateUnreachable) && time.Since(began) < rt.config.RetryFor {
			pause = min(pause, takeoverInterval/2) // it may be restarting
		}
		before := n.health.state.Load()
		now := rt.probeOnce(ctx, n)
		switch {
		case now == stateReplying:
			if rt.hasSilentConn(n) {
				n.replaceConns()
			}
			rt.heard(n)
		case before == stateReplying || !n.health.state.CompareAndSwap(before, now):
			// A request got a reply meanwhile.
		case now == stateSilent && before != stateSilent:
			rt.config.Logger.Warn("leasecache: the node is not replying; it gets no requests until a probe succeeds", "addr", n.shared.Addr)
		}
	}
}

// hasSilentConn reports whether a reply of a node is long overdue. If the node replies to a probe meanwhile, that connection is dead, and the
// others probably are too:
//
//	1: a firewall forgets the client's connections. 2: a request times out on one. 3: its repetitions time out on the next ones.
func (rt *Router) hasSilentConn(n *node) bool {
	return n.silentFor() > rt.config.RequestTimeout/4
}

// probeOnce returns the state of a node. Each step of the probe has as much time as the same step of any
// other request, so a node that is good for them is never silent.
func (rt *Router) probeOnce(ctx context.Context, n *node) int32 {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, rt.config.DialTimeout+rt.config.RequestTimeout)
	defer cancel()
	_, err := rt.clusterAt(ctx, n.shared.Addr, slog.New(slog.DiscardHandler))
	_, unanswered := rt.config.Unanswered(err)
	switch {
	case !unanswered:
		return stateReplying
	case time.Since(began) >= min(rt.config.RequestTimeout, rt.config.DialTimeout):
		return stateSilent
	}
	return stateUnreachable
}

// awayFor returns for how long no node at all has replied, although the client asked.
func (rt *Router) awayFor() time.Duration {
	if since := rt.lost.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// AwaySince dates the present outage back to start, when the failed requests were sent. Otherwise it would begin only when their time
// was over.
func (rt *Router) AwaySince(start time.Time) {
	if since := rt.lost.Load(); since != nil && start.Before(*since) {
		rt.lost.CompareAndSwap(since, &start)
	}
}
