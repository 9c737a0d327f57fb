package diagnosis

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestRoomAfterDrain(t *testing.T) {
	warning := func(count int, ownedByAll int64, change func([]api.Node)) string {
		var nodes []api.Node
		durable := api.Durable{Shards: int64(count)}
		for i := range count {
			id, owned := fmt.Sprint("n", i), ownedByAll/int64(count)
			nodes = append(nodes, api.Node{ID: id, MemoryBytes: 1 << 30, Alive: new(true)})
			durable.Nodes = append(durable.Nodes, api.DurableNode{
				Node: id, Shards: 1, Prefixes: []api.DurablePrefix{{Bytes: owned}}, UsedBytes: 2 * owned, RoomBytes: 1000,
			})
		}
		change(nodes)
		if !*nodes[count-1].Alive { // it has just failed, and still owns its shards
			durable.Nodes = durable.Nodes[:count-1]
		}
		return RoomAfterDrain(nodes, &durable, "n0")
	}
	same := func([]api.Node) {}
	require.Contains(t, warning(3, 1200, same), "without n0, n1 needs 120 % of its room")
	require.Empty(t, warning(3, 600, same))
	require.Empty(t, warning(4, 1200, same), "only a second loss would fill the room")
	require.Empty(t, warning(4, 1200, func(n []api.Node) { n[0].Draining = true }))
	require.Contains(t, warning(4, 1200, func(n []api.Node) { n[1].Draining = true }), "n2 needs 120 %")
	require.Contains(t, warning(4, 1200, func(n []api.Node) { n[3].Alive = new(false) }), "n1 needs 120 %")
	require.Empty(t, warning(2, 920, same), "each of two nodes has all values anyway")
	require.Empty(t, warning(3, 1200, func(n []api.Node) { n[0].Alive = new(false) }), "--undo would not bring its room back")
	require.Contains(t, warning(4, 1200, func(n []api.Node) { n[1].Zone, n[2].Zone, n[3].Zone = "a", "a", "b" }), "n3 needs 120 %")
}
