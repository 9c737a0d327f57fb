package routing

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/internal/nap"
)

// refresher is the state of refreshLoop, the only goroutine that reads the shard map
// after a connection was made. However many requests want a newer map, it sends one
// request at a time, at least refreshInterval apart.
//
//	1: a hundred requests get MV of map 8. 2: the first one wakes the goroutine, the
//	others find it awake. 3: it reads map 8. 4: a request that gets its MV of map 8 now
//	does not wake it, and a wake-up from before 3 finds that no newer map is wanted.
type refresher struct {
	start  sync.Once
	end    sync.WaitGroup // waits for the goroutine, which the client's first connection starts
	wake   chan struct{}
	turn   int           // which node to ask first; only the goroutine uses it
	wanted atomic.Uint64 // the highest map version that a node has named
	soon   atomic.Bool   // a request failed, and the map may be outdated

	failures loglimit.Limiter // of the log
}

const (
	refreshInterval    = 50 * time.Millisecond
	maxRefreshInterval = time.Second           // while the map does not change
	takeoverInterval   = 80 * time.Millisecond // while a takeover is likely
)

// wantMap requests a map of at least this version.
func (rt *Router) wantMap(version uint64) {
	for {
		wanted := rt.refresher.wanted.Load()
		if version <= wanted || rt.refresher.wanted.CompareAndSwap(wanted, version) {
			break
		}
	}
	if version > rt.table.Load().version {
		rt.refresher.signal()
	}
}

// RefreshSoon requests the map because the current one may be outdated.
func (rt *Router) RefreshSoon() {
	rt.refresher.soon.Store(true)
	rt.refresher.signal()
}

func (r *refresher) signal() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// refreshLoop reads the map when it is wanted, and from time to time while the client
// is in use.
func (rt *Router) refreshLoop() {
	ctx := rt.nodes.ctx
	every := rt.config.MapEvery
	if every < 0 {
		every = Unlimited
	}
	regular := time.NewTimer(conn.Jitter(every))
	defer regular.Stop()
	var used uint64        // c.wire.Requests after the last refresh; it grows with every request
	var troubled time.Time // since when an owner has been in trouble; zero if none is
	pause := refreshInterval
	for {
		select {
		case <-ctx.Done():
			return
		case <-regular.C:
			regular.Reset(conn.Jitter(every))
			if rt.wire.Requests.Load() == used {
				continue
			}
		case <-rt.refresher.wake:
			before := rt.table.Load()
			if !rt.refresher.soon.Swap(false) && rt.refresher.wanted.Load() <= before.version {
				continue
			}
		}
		before := rt.table.Load()
		rt.refreshMap(ctx)
		used = rt.wire.Requests.Load()
		now := rt.table.Load()
		pause = min(2*pause, maxRefreshInterval)
		if now != before {
			pause = refreshInterval
		}
		troubled = cmp.Or(troubled, time.Now())
		if !now.expectsTakeover() {
			troubled = time.Time{}
		} else if time.Since(troubled) < rt.config.RetryFor {
			pause = min(pause, takeoverInterval)
			rt.RefreshSoon()
		}
		if rt.refresher.wanted.Load() > now.version {
			rt.refresher.signal() // the node that replied has an older map
		}
		if nap.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// refreshMap asks one node after the other until one returns its map, those that reply first. The configured
// addresses come last, because all nodes of the current map may be gone.
func (rt *Router) refreshMap(ctx context.Context) {
	t := rt.table.Load()
	rt.refresher.turn++
	var list, last []*node
	for i := range t.nodes {
		if n := t.nodes[(rt.refresher.turn+i)%len(t.nodes)]; n.health.inTrouble() {
			last = append(last, n)
		} else {
			list = append(list, n)
		}
	}
	list = append(list, last...)
	var err error
	for i := range len(list) + len(rt.config.Addrs) {
		var n *node
		if i < len(list) {
			n = list[i]
		} else {
			n = rt.nodes.at(rt.config.Addrs[i-len(list)], 0)
		}
		if err = rt.refreshMapFrom(ctx, n); err == nil || ctx.Err() != nil {
			return
		}
	}
	if omitted, ok := rt.refresher.failures.Allow(time.Now()); ok {
		rt.config.Logger.Warn("leasecache: no node returned the shard map; the client keeps asking", "error", err, omitted)
	}
}

func (rt *Router) refreshMapFrom(ctx context.Context, n *node) error {
	ctx, cancel := context.WithTimeout(ctx, rt.config.RequestTimeout)
	defer cancel()
	on, err := rt.connectTo(ctx, ReadLane, &route{node: n}, false)
	if err != nil {
		return err
	}
	info, m, err := rt.askMap(ctx, on)
	if err != nil {
		return err
	}
	rt.heard(n)
	if on.Cluster.Load() == nil {
		on.Cluster.Store(info)
	}
	return rt.adopt(info, m)
}
