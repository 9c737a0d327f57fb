package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/server/admin/api"
)

// maxRefusals ends a session. A single refusal may come from a node that lags.
const maxRefusals = 3

// prove hands in the stamps of the newest heartbeat that is applied, and returns new ones. If no node replies, it reports
// one as missing, and the invalidations go on.
func (h *heart) prove(ctx context.Context) (api.Proofs, error) {
	proof := api.Proof{BoundMS: h.Bound.Milliseconds()}
	applied := h.beats.applied()
	if applied != nil {
		proof = applied.Proof
	}
	nodes, err := h.cache.Prove(ctx, proof)
	if errors.As(err, new(Refusal)) {
		h.refusals++
	}
	switch {
	case h.refusals == maxRefusals || ctx.Err() != nil:
		return nodes, cmp.Or(err, ctx.Err())
	case err != nil:
		h.warn("cannot give a proof", err)
		return api.Proofs{Missing: []api.NodeError{{Error: err.Error()}}}, nil
	case nodes.Unmapped:
		h.refusals, h.unmapped = 0, true
		if omitted, ok := h.warnedUnmapped.Allow(time.Now()); ok {
			h.Log.Error("the cluster has no mapping, so it enforces no bound; the follower invalidates, but stale values are served whenever it is down or behind: "+
				"run `leasectl follow install`", "namespace", h.Namespace, omitted)
		}
		return nodes, nil
	case h.unmapped: // the nodes have accepted fills that the mapping forbids, so a proof needs a new flush
		return nodes, errors.New("the mapping has been installed")
	case len(nodes.Missing) > 0:
		h.warn("cannot give a proof", fmt.Errorf("%s: %s", nodes.Missing[0].Node, nodes.Missing[0].Error))
	}
	h.refusals = 0
	if applied == nil {
		return nodes, nil
	}
	h.proved.Store(&applied.began)
	if !h.following {
		h.following = true
		h.Log.Info("following", "from", h.stream.String())
	}
	return nodes, nil
}

func (h *heart) warn(message string, err error) {
	if omitted, ok := h.warned.Allow(time.Now()); ok {
		h.Log.Warn(message, "error", render.OneLine(err), omitted)
	}
}

// otherFollowerWait is how long a start waits for the next proof of another follower. One that was alone a moment ago
// does not wait, because the proof that the nodes have is its own.
const otherFollowerWait = 2 * time.Second

// planFirstFlush decides whether a starting follower must flush. Call it after AwaitOlder. The flush is needless if another follower
// proves a stamp that is taken from now on, because that covers all commits from before the stream. Its heartbeat must be in this
// follower's stream:
//
//	1 After a failover W commits on the new primary. 2 F2 starts there. 3 F1 still proves from the old one.
//
// Otherwise the flush waits until all nodes know the mapping, so that none accepts a fill that it forbids.
func (h *heart) planFirstFlush(ctx context.Context) error {
	var since []api.Stamp
	for began := time.Now(); ; {
		nodes, err := h.prove(ctx)
		if err == nil {
			err = h.inspect(ctx)
		}
		if err != nil {
			return err
		}
		proven := false
		for _, n := range nodes.Nodes {
			if slices.ContainsFunc(since, n.Stamp.After) && h.beats.sawForeign(n.Heartbeat) {
				h.Log.Info("another follower is up to date, so the values stay")
				return nil
			}
			since, proven = append(since, n.Now), proven || n.Proven
		}
		switch waited := time.Since(began); {
		case len(nodes.Missing) == 0 && (!proven || h.wasAlone || waited > otherFollowerWait):
			h.next.Flush("start", h.Prefixes())
			return nil
		case waited > cacheTimeout:
			return fmt.Errorf("not all nodes confirm the mapping: %s %s", nodes.Missing[0].Node, nodes.Missing[0].Error)
		}
		if err := nap.Sleep(ctx, beatEvery/2); err != nil {
			return err
		}
	}
}
