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

	require.Contains(t, Notes(single)[0], "do not survive a crash of this node")
	require.Empty(t, Notes(&api.Overview{Nodes: []api.Member{node, node}}))
}

func TestDurableFindings(t *testing.T) {
	state := &api.DurableNode{UsedBytes: 59, RoomBytes: 100, WithoutBackup: 7}
	node := api.Member{Report: &api.Report{Status: api.Status{Durable: state}}}
	require.Empty(t, missingBackups(&api.Overview{Nodes: []api.Member{node}}))
	require.Equal(t, "7 shards have no backup", missingBackups(&api.Overview{Nodes: []api.Member{node, {}}})[0].Problem)
	require.Empty(t, durableRoom(nil, &node))
	for used, severity := range map[int64]string{61: "", 100: api.Critical} {
		state.UsedBytes = used
		require.Equal(t, severity, durableRoom(nil, &node)[0].Severity)
	}
}
