package forward

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/single"
)

func TestUnavailableText(t *testing.T) {
	at := route.Place{Shard: 6, Node: shard.Node{ID: "n2"}}
	require.Equal(t, "shard 6: n2: another node owns it; nothing was done", unavailableText(at, internode.ErrMoved, false))
	at.Local = true
	require.Equal(t, "shard 6: n2 owns it, and does not serve it yet; nothing was done", unavailableText(at, internode.ErrMoved, false))
}

// The shards that a stopped node has left get an owner with the next entry, which is worth waiting for. Those of a
// node that restarted after a crash get one when its former session expires.
func TestShardsOfAStoppedNodeAreNotLost(t *testing.T) {
	keeper, err := single.Ephemeral(single.Options{Shards: 2, ClusterID: "test"}, true)
	require.NoError(t, err)
	defer keeper.Close()
	cache, err := memory.New(memory.Options{Bytes: 16 << 20, Hash: shard.Hash, MaxPartitions: 2})
	require.NoError(t, err)
	defer cache.Close()
	c := clock.New()
	w := owner.New(owner.Options{Keeper: keeper, Cache: cache, Limits: lease.DefaultLimits(), Clock: c.Now})
	defer func() { require.NoError(t, w.Stop(t.Context())) }()
	n := &Node{Config: Config{Routes: route.NewTable(2), Session: clock.NewSession(c, w, nil)}}
	require.True(t, n.Session.Extend(1, math.MaxInt64, math.MaxInt64))
	setMap := func(version uint64, second shard.Node) {
		require.NoError(t, n.Routes.Set(shard.Map{
			Version: version, Cluster: "test", Shards: 2, Hash: shard.HashName, Owners: []shard.Owner{0, shard.NoOwner}, Epochs: []shard.Epoch{1, 1},
			Nodes: []shard.Node{{ID: "n1", Addr: "n1:1", State: shard.Alive}, second},
		}, "n1"))
	}

	setMap(1, shard.Node{ID: "n2", Addr: "n2:1", State: shard.Alive})
	require.True(t, n.ownerLost(errNoOwner))
	setMap(2, shard.Node{ID: "n2", Addr: "n2:1", State: shard.Down})
	require.False(t, n.ownerLost(errNoOwner))
	n.Session.End(1, w.Lapse)
	require.True(t, n.ownerLost(errNoOwner), "no newer map arrives without a session")
}
