package routing

import (
	"context"
	"errors"
	"time"
)

var errNotConnected = errors.New("the node has no connection that replies")

// AskNodes sends each item to the node with the address at the same index, all at once. It is for requests that the caller can do without: it opens
// no connection and repeats nothing, and a late reply does not count against the node.
func (rt *Router) AskNodes(ctx context.Context, addrs []string, items []Item, limit time.Duration) {
	nodes := rt.table.Load().nodes
	round := round{rt: rt, ctx: ctx, limit: limit, to: make([]destination, 0, len(items))}
	for i := range items {
		it := &items[i]
		for _, n := range nodes {
			if n.shared.Addr == addrs[i] && !n.health.inTrouble() {
				it.On = n.shared.LeastLoaded()
			}
		}
		if it.On == nil {
			it.Err = errNotConnected
			continue
		}
		it.Key, round.to = it.Request.Key, append(round.to, destination{on: it.On})
		round.add(&round.to[len(round.to)-1], it, 1)
	}
	round.finish()
}
