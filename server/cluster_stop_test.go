package server

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard"
)

// stoppingKeeper calls a function in the middle of a stop: the gate is closed, and the connections are not.
type stoppingKeeper struct {
	Keeper
	during func()
}

func (k stoppingKeeper) Quiet(ctx context.Context, ids []shard.ID) error {
	k.during()
	return k.Keeper.Quiet(ctx, ids)
}

func TestDrainedNodeForwardsWhileItStops(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 2, loops, nil)
		pool := internode.NewPool(internode.Config{
			CheckName: shard.CheckName,
			Hello: func() internode.Hello {
				return internode.Hello{Cluster: "test", Incarnation: 1, Node: "n3", Birth: "n3"}
			},
			Address: func(id string) (string, bool) { return nodes[id[1]-'1'].listener.Addr().String(), true },
		})
		defer pool.Close()
		var p *testClient
		var got string
		s, stop := startStoppable(t, func(c *Config) {
			c.Loops, c.Peers = loops, pool
			c.Keeper = stoppingKeeper{namedKeeper{c.Keeper, "n3"}, func() {
				got = p.exchange("set a 0 0 1\n1\nincr a 1\nget a b c\nflush_all\nget a\n")
			}}
		})
		require.True(t, s.Host().Extend(1, farFuture, farFuture))
		require.NoError(t, s.Host().Route(mapOf(1, nodes, func(id shard.ID) int { return int(id) % 2 })))
		p = dial(t, s)
		require.Equal(t, "END\n", p.exchange("get a\n"))
		stop(time.Minute)
		require.Equal(t, "STORED\n2\nVALUE a 0 1\n2\nEND\nOK\nEND\n", got)
	})
}
