package diagnosis

import (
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

	require.Contains(t, Notes(single)[0], "only on the disk of this node")
	require.Empty(t, Notes(&api.Overview{Nodes: []api.Member{node, node}}))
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
		small.UsedBytes, small.ShareAfterLoss = used, 0
		require.Equal(t, severity, durableRoom(o, &o.Nodes[1])[0].Severity)
	}
}

func TestADiskErrorIsCritical(t *testing.T) {
	state := &api.DurableNode{}
	node := api.Member{Node: api.Node{ID: "n1"}, Report: &api.Report{Status: api.Status{Durable: state}}}
	o := &api.Overview{Nodes: []api.Member{node, node}}
	require.Empty(t, durableDisk(o, &node))

	state.DiskError = "no space left on device"
	disk := durableDisk(o, &node)[0]
	require.Equal(t, api.Critical, disk.Severity)
	require.Contains(t, disk.Detail, "The cause: no space left on device.")

	state.DiskError, state.DiskShortfallBytes = "the disk is too small, by 12 MiB", 12<<20
	disk = durableDisk(o, &node)[0]
	require.Equal(t, "the disk of n1 is too small for its durable values", disk.Problem)
	require.Contains(t, disk.Detail, "by 12 MiB")
}
