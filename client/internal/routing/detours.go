package routing

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/protocol"
)

// A detour is a request that another node than the owner forwards. A server replies in order, so detours have their own connections:
//
//	1: n3 hangs. 2: n1 gets a request for a key of n3, and waits for it. 3: the replies for n1's own keys wait behind that one.

// detours has the pools of one node for such requests. It creates them when they are needed.
type detours struct {
	create func() *conn.Pool

	mu    sync.Mutex
	pools map[detour]*conn.Pool
}

type detour struct {
	owner *node // nil if the shard has none, and for allShardsLane
	via   Lane
}

func (d *detours) pool(to detour) *conn.Pool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pools[to] == nil {
		d.pools[to] = d.create()
	}
	return d.pools[to]
}

func (d *detours) load() (sum int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.pools {
		sum += p.Load()
	}
	return sum
}

func (d *detours) replaceConns() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.pools {
		p.Replace()
	}
}

// close closes the pools for which drop returns true.
func (d *detours) close(why error, drop func(detour, *conn.Pool) bool) {
	var dropped []*conn.Pool
	d.mu.Lock()
	for to, p := range d.pools {
		if drop(to, p) {
			dropped = append(dropped, p)
			delete(d.pools, to)
		}
	}
	d.mu.Unlock()
	for _, p := range dropped {
		p.Close(why)
	}
}

// endWaits runs after the router has adopted a map. It ends the requests that wait for a node that hangs and whose shards have new
// owners, so that they go there.
//
// Detours to a node that has stopped or crashed get their replies, because the forwarding node is about to try the new owner:
//
//	1: n1 has lw for a key of n3, which has stopped. 2: W closes the connection, repeats lw at the new owner, writes, and ends the intent.
//	3: n1 repeats lw too. Nobody ends that intent, and the key is not cached until it expires.
func (rt *Router) endWaits(before, now *table) {
	if slices.Equal(now.serving, before.serving) {
		return
	}
	rt.config.OwnersChanged()
	for _, n := range before.serving {
		if n.health.hangs() && !slices.Contains(now.serving, n) {
			for _, via := range []Lane{ReadLane, WriteLane, StoreLane, ParkedLane} {
				n.pool(via).Abort(errNodeRemoved)
			}
		}
	}
	now.closeDetours(func(owner *node, _ *conn.Pool) bool { return owner.health.hangs() })
	if nap.Sleep(rt.nodes.ctx, rt.config.RequestTimeout) == nil { // until then, a request that was routed by the old map may take an idle connection
		rt.table.Load().closeDetours(func(owner *node, p *conn.Pool) bool { return !slices.Contains(now.serving, owner) && p.Load() == 0 })
	}
}

// closeDetours closes those detours to former owners for which drop returns true.
func (t *table) closeDetours(drop func(owner *node, p *conn.Pool) bool) {
	for _, n := range t.nodes {
		n.detours.close(errNodeRemoved, func(to detour, p *conn.Pool) bool {
			return to.owner != nil && !slices.Contains(t.serving, to.owner) && drop(to.owner, p)
		})
	}
}

// An owner is lost if a detour to it has failed too. Its requests then take no more detours, which would each wait in vain. They still go to the
// owner itself if that replies: a node without a session answers at once, and removes the values whose change it rejects.

var errOwnerLost = errors.New("no node reaches the owner of the key; the client probes it until its shards are served again")

// skipsDetours reports whether the request's owner is lost. An invalidation keeps its detour if that has always been the only way.
func (w *route) skipsDetours() bool {
	return w.owner != nil && !w.persistent && w.owner.health.lost.Load() != nil && (!w.removes || w.owner.health.replied.Load())
}

// confirmsLoss reports whether a refusal shows that another node misses the owner too. A read then takes no second detour.
func (w *route) confirmsLoss(refusal *conn.Reply) bool {
	if !w.optional || w.direct || w.owner == nil || isStopping(refusal) {
		return false
	}
	return w.owner.health.replied.Load() && w.owner.health.inTrouble()
}

// noteLoss marks a key's owner as lost, and waits in the background until it serves again. Call it when the last attempt of a request
// was not served.
func (rt *Router) noteLoss(w *route) {
	owner := w.owner
	if owner != nil && !w.direct && !w.persistent && owner.health.lost.CompareAndSwap(nil, new(time.Now())) {
		key := w.key
		rt.nodes.start(func() {
			defer owner.health.lost.Store(nil)
			rt.awaitServed(owner, key)
		})
	}
}

// awaitServed looks at a key of an owner until some node serves it, or the map has another owner.
func (rt *Router) awaitServed(owner *node, key []byte) {
	ctx := owner.shared.Context() // ends with the node
	for pauses := (Backoff{}); rt.table.Load().owner(key) == owner; {
		w, r := route{persistent: true}, &protocol.Request{Verb: protocol.VerbLG, Key: key, Peek: true}
		a := rt.try(ctx, ReadLane, r, &w, rt.config.RequestTimeout, nil)
		rt.resend(ctx, ReadLane, r, &w, rt.config.RequestTimeout, nil, &a)
		served := !errors.Is(a.err, ErrUnavailable) && !unavailable(&a.rep)
		if served || !pauses.Wait(ctx, rt, Unlimited) {
			return
		}
	}
}

// lostFor returns for how long some owner has been lost.
func (rt *Router) lostFor() (longest time.Duration) {
	for _, n := range rt.table.Load().serving {
		if since := n.health.lost.Load(); since != nil {
			longest = max(longest, time.Since(*since))
		}
	}
	return longest
}
