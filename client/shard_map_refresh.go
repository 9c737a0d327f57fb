package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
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
}

const (
	refreshInterval    = 50 * time.Millisecond
	maxRefreshInterval = time.Second // while the map does not change
)

// wantMap requests a map of at least this version.
func (c *Client) wantMap(version uint64) {
	for {
		wanted := c.refresher.wanted.Load()
		if version <= wanted || c.refresher.wanted.CompareAndSwap(wanted, version) {
			break
		}
	}
	if version > c.table.Load().version {
		c.refresher.signal()
	}
}

// refreshSoon requests the map because the current one may be outdated.
func (c *Client) refreshSoon() {
	c.refresher.soon.Store(true)
	c.refresher.signal()
}

func (r *refresher) signal() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// refreshLoop reads the map when it is wanted, and from time to time while the client
// is in use.
func (c *Client) refreshLoop() {
	ctx := c.nodes.ctx
	every := c.o.MapEvery
	if every < 0 {
		every = unlimited
	}
	regular := time.NewTimer(jitter(every))
	defer regular.Stop()
	var used uint64 // c.opaques after the last refresh; it grows with every request
	pause := refreshInterval
	for {
		again := false
		select {
		case <-ctx.Done():
			return
		case <-regular.C:
			again = true
			regular.Reset(jitter(every))
			if c.opaques.Load() == used {
				continue
			}
		case <-c.refresher.wake:
			before := c.table.Load()
			if !c.refresher.soon.Swap(false) && c.refresher.wanted.Load() <= before.version {
				continue
			}
		}
		before := c.table.Load()
		c.refreshMap(ctx)
		if again {
			c.checkDatabaseAgain(ctx)
		}
		used = c.opaques.Load()
		now := c.table.Load()
		if pause = min(2*pause, maxRefreshInterval); now != before {
			pause = refreshInterval
		}
		if c.refresher.wanted.Load() > now.version {
			c.refresher.signal() // the node that replied has an older map
		}
		if !sleep(ctx, pause) {
			return
		}
	}
}

// refreshMap asks one node after the other until one returns its map, those that reply first. The configured
// addresses come last, because all nodes of the current map may be gone.
func (c *Client) refreshMap(ctx context.Context) {
	t := c.table.Load()
	c.refresher.turn++
	var list, last []*node
	for i := range t.nodes {
		if n := t.nodes[(c.refresher.turn+i)%len(t.nodes)]; n.health.inTrouble() {
			last = append(last, n)
		} else {
			list = append(list, n)
		}
	}
	list = append(list, last...)
	var err error
	for i := range len(list) + len(c.o.Addrs) {
		var n *node
		if i < len(list) {
			n = list[i]
		} else {
			n = c.nodes.at(c.o.Addrs[i-len(list)], 0)
		}
		if err = c.refreshMapFrom(ctx, n); err == nil || ctx.Err() != nil {
			return
		}
	}
	c.o.Logger.Warn("leasecache: no node returned the shard map; keeping the current one", "error", err)
}

func (c *Client) refreshMapFrom(ctx context.Context, n *node) error {
	ctx, cancel := context.WithTimeout(ctx, c.o.RequestTimeout)
	defer cancel()
	on, err := c.connectTo(ctx, readLane, &route{node: n}, false)
	if err != nil {
		return err
	}
	info, m, err := c.askMap(ctx, on)
	if err != nil {
		return err
	}
	c.heard(n)
	if on.info.Load() == nil {
		on.info.Store(info)
	}
	return c.adopt(info, m)
}
