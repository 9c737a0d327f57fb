package consensus

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/control"
)

// removeNode removes a node, whatever it is doing.
func removeNode(t *testing.T, by *running, node string) {
	t.Helper()
	r, err := by.Propose(within3s(t), control.RemoveMember{Node: node})
	require.NoError(t, err)
	require.Equal(t, control.OK, r.Code)
}

func (r *running) endsRemoved(t *testing.T) {
	t.Helper()
	require.EqualError(t, r.ends(), r.ID()+" was removed from its cluster; to let it join again, start it with an empty data directory")
}

// endsAndServesNothing also checks that the node serves and forwards nothing.
func (r *running) endsAndServesNothing(t *testing.T) {
	t.Helper()
	r.endsRemoved(t)
	_, by := r.host.o.served()
	require.Zero(t, by[r.ID()])
	require.ErrorContains(t, r.Call(peer.Call{Node: "n1", Kind: peer.KindRequest}), "was removed")
}

// restart starts the node again, at the same address.
func (r *running) restart() *running {
	cfg := r.cfg
	cfg.Cluster = r.Addr().String()
	return r.host.o.start(cfg)
}

// restartEmpty starts it with an empty directory.
func (r *running) restartEmpty() *running {
	cfg := r.cfg
	cfg.Dir = r.host.o.t.TempDir()
	return r.host.o.start(cfg)
}

func (o *observer) waitRemoved(by *running, node string) {
	o.t.Helper()
	o.eventually("the node is gone from the cluster", 10*time.Second, func() bool {
		there := false
		by.View(func(st *control.State) { _, there = st.Members[node] })
		for _, s := range by.servers() {
			there = there || string(s.ID) == node
		}
		return !there
	})
}

func TestANodeRemovedWhileDownEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		gone, stays := others[0], others[1]
		require.NoError(t, gone.stopClean())
		removeNode(t, leader, gone.ID())
		o.waitRemoved(stays, gone.ID())
		gone.restart().endsAndServesNothing(t)

		// Any member that knows reports the removal, even without a majority.
		leader.kill()
		gone.restart().endsAndServesNothing(t)
	})
}

func TestANodeRemovedWhileItRestartsEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		gone := others[0]
		gone.kill()
		gone = gone.restart() // its former session still exists
		removeNode(t, leader, gone.ID())
		gone.endsAndServesNothing(t)
		o.allServed(10 * time.Second)
		o.waitRemoved(others[1], gone.ID())
	})
}

// A node that restarts applies its log again, and so passes a State in which its id belongs to a
// former directory. That is not why the leader refuses its address.
func TestANodeRemovedWhileItAppliesItsLogEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		leader, others := leaderOf(t, o.three())
		former := others[0]
		former.cfg.Join = []string{leader.Addr().String()}
		require.NoError(t, former.stopClean())
		removeNode(t, leader, former.ID())
		o.waitRemoved(leader, former.ID())
		gone := former.restartEmpty()
		o.eventually("it owns shards", 20*time.Second, func() bool { _, by := o.served(); return by[gone.ID()] >= 10 })
		gone.kill()
		removeNode(t, leader, gone.ID())

		gone.cfg.Cluster = gone.Addr().String()
		n, err := Open(gone.cfg)
		require.NoError(t, err)
		pause := sync.OnceFunc(func() { time.Sleep(2 * membersEvery) })
		n.AfterApplies(func() {
			if birth, _ := n.known(n.ID()); birth == former.id.Birth {
				pause()
			}
		})
		o.run(n, gone.cfg).endsRemoved(t)
	})
}

func TestARemovedNodeEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		begun := time.Now()
		removeNode(t, leader, others[0].ID())
		others[0].endsAndServesNothing(t)
		t.Log("ended after", time.Since(begun))
		t.Log("served again after", o.allServed(3*time.Second))

		// With two voters both are needed to remove one.
		removeNode(t, leader, others[1].ID())
		others[1].endsAndServesNothing(t)
		t.Log("served again after", o.allServed(3*time.Second))
		o.waitRemoved(leader, others[1].ID())
	})
}

func TestARemovedLeaderEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		removeNode(t, others[0], leader.ID())
		leader.endsAndServesNothing(t)
		o.allServed(5 * time.Second)
		o.waitRemoved(others[0], leader.ID())
	})
}

func TestARemovedNodeJoinsWithAnEmptyDirectory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		gone := others[0]
		gone.cfg.Join = []string{others[1].Addr().String()} // learns the end of the session from the leader
		gone.kill()
		removeNode(t, leader, gone.ID()) // its session still exists, so it is still a member
		again := gone.restartEmpty()
		o.eventually("it owns shards", 20*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by[again.ID()] >= 10
		})
		require.NotEqual(t, gone.id.Birth, again.id.Birth)
		gone.restart().endsRemoved(t) // the old directory stays removed
		require.False(t, again.isEnded())
	})
}

// wires can cut one node off from all addresses but one.
type wires struct {
	mu    sync.Mutex
	from  string // the node that is cut off
	at    string // its address
	but   string // the address that it still reaches
	conns []net.Conn
}

func (w *wires) dialer(node string, dial func(context.Context, string) (net.Conn, error)) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		nc, err := dial(ctx, addr)
		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case err != nil || w.from == "" || node != w.from && addr != w.at || addr == w.but:
			if err == nil {
				w.conns = append(w.conns, &wired{nc, node, addr})
			}
			return nc, err
		}
		_ = nc.Close()
		return nil, errors.New("cut")
	}
}

type wired struct {
	net.Conn
	from, to string
}

func (w *wires) cut(node, at string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.from, w.at = node, at
	for _, nc := range w.conns {
		if c := nc.(*wired); c.from == node || c.to == at {
			_ = c.Close()
		}
	}
}

func (w *wires) except(addr string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.but = addr
}

// A member whose State lags accepts a node that has just joined with a new directory, whether
// the member has applied the removal of the old one or not.
func TestAMemberThatLagsAcceptsANewDirectory(t *testing.T) {
	for _, knows := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			o := newObserver(t)
			var w wires
			start := func(node string, join ...string) *running {
				c := o.config(node, join...)
				c.dial = w.dialer(node, c.dial)
				return o.start(c)
			}
			n1 := start("n1")
			o.allServed(5 * time.Second)
			at := n1.Addr().String()
			n2, gone := start("n2", at), start("n3", at)
			o.eventually("three vote", 20*time.Second, func() bool { return n1.Voters() == 3 })
			late := start("n4", at) // it must not vote: a majority has to do without it and n3
			nodes := []*running{n1, n2, gone, late}
			o.eventually("it owns shards", 20*time.Second, func() bool { _, by := o.served(); return by["n4"] >= 7 })
			require.NoError(t, gone.stopClean())
			if !knows {
				w.cut("n4", late.Addr().String())
			}
			removeNode(t, n1, "n3")
			o.waitRemoved(n1, "n3")
			if knows {
				o.eventually("it has applied the removal", 5*time.Second, func() bool { return late.wasRemoved("n3", gone.id.Birth) })
				w.cut("n4", late.Addr().String())
			}
			gone.cfg.dial = w.dialer("n3", o.net.Dial("n3", nil))
			joined := gone.restartEmpty()
			o.eventually("it owns shards", 20*time.Second, func() bool { _, by := o.served(); return by["n3"] >= 7 })
			require.Equal(t, knows, late.wasRemoved("n3", gone.id.Birth))
			late.View(func(st *control.State) { require.NotEqual(t, joined.id.Birth, st.Members["n3"].Birth) })

			w.except(joined.Addr().String())
			var no *peer.Refusal
			_, _, err := peer.Exchange(t.Context(), late.peers, joined.Addr().String(), peer.KindFind, []byte("{}"))
			if knows {
				require.NoError(t, err)
			} else {
				require.ErrorAs(t, err, &no)
				require.Equal(t, peer.OtherBirth, no.Reason)
			}
			require.False(t, joined.isRemoved())
			require.False(t, late.isRemoved())

			w.cut("", "") // it catches up
			o.eventually("it owns shards again", 20*time.Second, func() bool { _, by := o.served(); return by["n4"] >= 7 })
			require.False(t, joined.isEnded())
			for _, n := range append(nodes, joined) {
				n.kill() // a clean stop would wait for the others
			}
		})
	}
}

// Of two nodes one votes. When that one is removed, the other gets a vote first.
func TestTheRemovedOnlyVoterEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n1 := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		n2 := o.start(o.config("n2", n1.Addr().String()))
		o.eventually("both serve", 10*time.Second, func() bool { _, by := o.served(); return by["n2"] == 16 })
		removeNode(t, n2, "n1")
		n1.endsAndServesNothing(t)
		o.allServed(5 * time.Second)
		o.waitRemoved(n2, "n1")
	})
}
