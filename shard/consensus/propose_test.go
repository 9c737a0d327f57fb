package consensus

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

func within3s(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestAnyNodeProposes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		n1 := o.startOn(w, o.config("n1"))
		o.allServed(5 * time.Second)
		n2 := o.startOn(w, o.config("n2", n1.Addr().String()))
		o.eventually("n2 owns shards", 10*time.Second, func() bool { _, by := o.served(); return by["n2"] == 16 })

		// The proposing node has applied the entry when Propose returns.
		for _, n := range []*running{n1, n2} {
			r, err := n.Propose(within3s(t), control.Drain{Node: n.ID(), On: true})
			require.NoError(t, err)
			require.Equal(t, control.OK, r.Code)
			n.View(func(st *control.State) { require.True(t, st.Members[n.ID()].Draining) })
		}
		r, err := n2.Propose(within3s(t), control.Drain{Node: "nobody", On: true})
		require.NoError(t, err)
		require.Equal(t, control.NotFound, r.Code)
		id, ok, _ := n2.Leader()
		require.True(t, ok)
		require.Equal(t, "n1", id)

		// n1 is the only voter. A node that cannot reach it gets ErrNoLeader with the reason,
		// or ErrUnknown if its proposal was already sent.
		w.isolate("n1")
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		_, err = n2.Propose(ctx, control.Drain{Node: "n2", On: false})
		require.ErrorIs(t, err, ErrUnknown)
		o.eventually("n2 knows of no leader", 3*time.Second, func() bool { _, ok, _ := n2.Leader(); return !ok })
		_, _, why := n2.Leader()
		require.Contains(t, why, "0 of 1 voters reachable; waiting for n1")
		o.eventually("Propose reports it", 10*time.Second, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			_, err = n2.Propose(ctx, control.Drain{Node: "n2", On: false})
			return err != nil && !errors.Is(err, ErrUnknown)
		})
		require.ErrorIs(t, err, ErrNoLeader)
		w.rejoin("n1")
	})
}

func TestAnInvalidEntryEndsTheNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		f := n.raft.Apply([]byte{0xff, 0xff}, time.Second)
		require.NoError(t, f.Error())
		_, failed := f.Response().(error)
		require.True(t, failed)
		require.ErrorContains(t, n.ends(), "this node cannot apply the cluster's log")
		sum, _ := o.served()
		require.Zero(t, sum, "it still serves shards")
	})
}

// An entry that cannot be decoded must not come into the log in any way, because it would end
// every node.
func TestAnInvalidEntryIsNotProposed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		bad := control.Raise{Session: n.session(), Shard: 1, From: shard.MaxEpoch, AtLeast: shard.MaxEpoch + 1}
		_, err := n.Propose(within3s(t), bad)
		require.ErrorIs(t, err, control.ErrDamaged)
		n.send(bad)
		require.True(t, n.proposeFor(append([]byte{notForwarded}, control.Encode(bad)...)).Refused, "another node's")
		time.Sleep(50 * time.Millisecond)
		_, err = n.Propose(within3s(t), control.Drain{Node: "n1"})
		require.NoError(t, err, "the node lives")
	})
}
