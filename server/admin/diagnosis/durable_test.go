package diagnosis

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestALossIsAFindingForAnHour(t *testing.T) {
	loss := &api.DurableLoss{Shards: 3, AgoMS: 90_000}
	node := api.Member{Report: &api.Report{Status: api.Status{Durable: &api.DurableNode{LastLoss: loss}}}}
	single := &api.Overview{Nodes: []api.Member{node}}
	require.Equal(t, "the durable values of 3 shards were lost 1m30s ago", durableLoss(single)[0].Problem)
	loss.AgoMS = lossShownFor.Milliseconds()
	require.Empty(t, durableLoss(single))

	require.Contains(t, Notes(single)[0], "do not survive a crash of this node")
	require.Empty(t, Notes(&api.Overview{Nodes: []api.Member{node, node}}))
}

func TestDurableFindings(t *testing.T) {
	state := &api.DurableNode{UsedBytes: 59, RoomBytes: 100, WithoutBackup: 7}
	node := api.Member{Report: &api.Report{Status: api.Status{Durable: state}}}
	require.Empty(t, missingBackups(&api.Overview{Nodes: []api.Member{node}}))
	require.Equal(t, "7 shards have no backup", missingBackups(&api.Overview{Nodes: []api.Member{node, {}}})[0].Problem)
}

func TestTheRoomMustSufficeWithoutAnotherNode(t *testing.T) {
	member := func(id string, d *api.DurableNode) api.Member {
		return api.Member{Node: api.Node{ID: id}, Report: &api.Report{Status: api.Status{Durable: d}}}
	}
	large := &api.DurableNode{UsedBytes: 700, RoomBytes: 1000, Prefixes: []api.DurablePrefix{{Bytes: 300}}, ShareAfterLoss: 1}
	small := &api.DurableNode{UsedBytes: 50, RoomBytes: 100, Prefixes: []api.DurablePrefix{{Bytes: 20}}, ShareAfterLoss: 0.25}
	small.WorstLoss = "large"
	o := &api.Overview{Nodes: []api.Member{member("large", large), member("small", small)}}
	require.Empty(t, durableRoom(o, &o.Nodes[0]), "70 % are no fault")
	require.Empty(t, durableRoom(o, &o.Nodes[1]))

	small.ShareAfterLoss = 1
	require.Equal(t, "without large, small would need 320 % of its room for durable values", durableRoom(o, &o.Nodes[1])[0].Problem)
	for used, severity := range map[int64]string{91: "", 100: api.Critical} {
		small.UsedBytes, small.ShareAfterLoss = used, 0 // an older release
		require.Equal(t, severity, durableRoom(o, &o.Nodes[1])[0].Severity)
	}
}

func TestRoomAfterDrain(t *testing.T) {
	warning := func(count int, ownedByAll int64, change func([]api.Node)) string {
		var nodes []api.Node
		var durable api.Durable
		for i := range count {
			id, owned := fmt.Sprint("n", i), ownedByAll/int64(count)
			nodes = append(nodes, api.Node{ID: id, MemoryBytes: 1 << 30, Alive: new(true)})
			durable.Nodes = append(durable.Nodes, api.DurableNode{
				Node: id, Prefixes: []api.DurablePrefix{{Bytes: owned}}, UsedBytes: 2 * owned, RoomBytes: 1000,
			})
		}
		change(nodes)
		return RoomAfterDrain(nodes, &durable, "n0")
	}
	same := func([]api.Node) {}
	require.Contains(t, warning(3, 1200, same), "without n0, n1 needs 120 % of its room")
	require.Empty(t, warning(3, 600, same))
	require.Empty(t, warning(4, 1200, same), "only a second loss would fill the room")
	require.Empty(t, warning(4, 1200, func(n []api.Node) { n[0].Draining = true }))
	require.Contains(t, warning(4, 1200, func(n []api.Node) { n[1].Draining = true }), "n2 needs 120 %")
	require.Contains(t, warning(4, 1200, func(n []api.Node) { n[1].Alive = new(false) }), "n2 needs 120 %")
	require.Contains(t, warning(4, 1200, func(n []api.Node) { n[1].Zone, n[2].Zone, n[3].Zone = "a", "a", "b" }), "n3 needs 120 %")
}
