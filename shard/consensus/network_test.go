package consensus

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/control"
)

// network connects nodes and can be cut: then messages disappear without an error, as behind a
// switch that lost a port.
type network struct {
	mu       sync.Mutex
	isolated map[string]bool    // nodes without any connection
	cutWays  map[[2]string]bool // cut for connections that the first node dialled
	at       map[string]string
	wires    map[*wire]struct{}
}

type wire struct {
	net.Conn
	w        *network
	from, to string
}

func newNetwork() *network {
	return &network{isolated: make(map[string]bool), cutWays: make(map[[2]string]bool), at: make(map[string]string), wires: make(map[*wire]struct{})}
}

func (w *network) cut(from, to string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isolated[from] || w.isolated[to] || w.cutWays[[2]string{from, to}]
}

// cutOneWay cuts connections that the first node dialled; reconnect ends that.
func (w *network) cutOneWay(from, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cutWays[[2]string{from, to}] = true
}

func (w *network) reconnect(from, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.cutWays, [2]string{from, to})
	for c := range w.wires {
		if c.from == from && c.to == to {
			_ = c.Conn.Close()
		}
	}
}

// isolate cuts a node off. rejoin ends that and closes its connections, which lack messages.
func (w *network) isolate(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isolated[node] = true
}

func (w *network) rejoin(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.isolated, node)
	for c := range w.wires {
		if c.from == node || c.to == node {
			_ = c.Conn.Close()
		}
	}
}

// dial wraps a node's dialer.
func (w *network) dial(from string, dial func(context.Context, string) (net.Conn, error)) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		w.mu.Lock()
		to := w.at[addr]
		w.mu.Unlock()
		if w.cut(from, to) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		nc, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		c := &wire{nc, w, from, to}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.wires[c] = struct{}{}
		return c, nil
	}
}

func (c *wire) Write(b []byte) (int, error) {
	if c.w.cut(c.from, c.to) {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *wire) Read(b []byte) (int, error) {
	for {
		k, err := c.Conn.Read(b)
		if err != nil || !c.w.cut(c.from, c.to) {
			return k, err
		}
	}
}

func (c *wire) Close() error {
	c.w.mu.Lock()
	delete(c.w.wires, c)
	c.w.mu.Unlock()
	return c.Conn.Close()
}

func (o *observer) startOn(w *network, cfg Config) *running {
	o.t.Helper()
	cfg.dial = w.dial(cfg.NodeID, cfg.dial)
	r := o.start(cfg)
	w.mu.Lock()
	w.at[r.Addr().String()] = cfg.NodeID
	w.mu.Unlock()
	return r
}

// threeOn is three on a network.
func (o *observer) threeOn(w *network) []*running {
	o.t.Helper()
	n1 := o.startOn(w, o.config("n1"))
	o.allServed(5 * time.Second)
	join := n1.Addr().String()
	nodes := []*running{n1, o.startOn(w, o.config("n2", join)), o.startOn(w, o.config("n3", join))}
	o.eventually("shards are even", 10*time.Second, o.even)
	o.eventually("all vote", 10*time.Second, func() bool { return allVote(nodes) })
	return nodes
}

func (o *observer) even() bool {
	sum, by := o.served()
	return sum == 32 && by["n1"] >= 10 && by["n2"] >= 10 && by["n3"] >= 10
}

// The isolated node leads and owns shards. It must stop serving by itself before the others
// take over, and rejoins when it can.
func TestIsolatedNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		nodes := o.threeOn(w)
		n1 := nodes[0]
		require.Equal(t, "n1", n1.leaderID())
		w.isolate("n1")
		begin := time.Now()
		o.eventually("n1 stops serving", 4*time.Second, func() bool { _, by := o.served(); return by["n1"] == 0 })
		t.Log("n1 served for", time.Since(begin))
		o.allServed(5500*time.Millisecond - time.Since(begin))
		t.Log("served again after", time.Since(begin))

		w.rejoin("n1")
		t.Log("even again after", o.eventually("shards are even", 10*time.Second, o.even))
	})
}

// The wall clock is set forward by an hour. The node serves nothing until its session is confirmed,
// and then goes on with everything it had.
func TestAStepOfTheWallClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		c := o.config("n1")
		var log logBuffer
		c.Logger = log.logger()
		var mu sync.Mutex
		var step control.Wall
		c.Clock = func() control.Reading {
			mu.Lock()
			defer mu.Unlock()
			now := o.clock()
			now.Wall += step
			return now
		}
		n := o.start(c)
		o.allServed(5 * time.Second)
		before := n.Map()
		mu.Lock()
		step = control.Wall(time.Hour)
		mu.Unlock()
		o.eventually("it is suspended", time.Second, func() bool { return log.has("the wall clock has jumped ahead of the monotonic clock") })
		require.True(t, log.has("ahead=1h0m0s"))
		o.eventually("it serves again", time.Second, func() bool { return log.has("the cluster has confirmed the session") })
		o.allServed(time.Second)
		require.Equal(t, before, n.Map())
		require.Equal(t, 32, n.host.opened, "no shard was opened again")
	})
}
