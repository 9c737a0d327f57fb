package diagnosis

import (
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard/control"
)

// RoomAfterDrain warns if a drain leaves a node without room for its durable values. Unlike the finding of doctor, it assumes no
// further loss. The warning is empty if the room suffices, or if the drain makes no difference to it.
func RoomAfterDrain(nodes []api.Node, durable *api.Durable, drained string) string {
	var before []control.NodeStatus
	for _, n := range nodes {
		isDown := n.Alive != nil && !*n.Alive
		if (n.ID == drained || !n.Draining) && !n.Forgotten && !isDown {
			before = append(before, control.NodeStatus{ID: n.ID, Zone: n.Zone, Member: control.Member{Weight: uint64(n.MemoryBytes)}})
		}
	}
	after := slices.DeleteFunc(slices.Clone(before), func(n control.NodeStatus) bool { return n.ID == drained })
	all := bytesOfAllShards(durable)
	fullest, full := "", 0.0
	for _, d := range durable.Nodes {
		share := control.DurableShare(after, d.Node)
		grows := share > control.DurableShare(before, d.Node)+1e-9 // more than by rounding
		if needed := d.FullWith(share, all); grows && needed > full {
			fullest, full = d.Node, needed
		}
	}
	if full < tightRoom {
		return ""
	}
	return fmt.Sprintf("without %s, %s needs %s of its room for durable values, so new sessions, carts and locks may be refused. "+
		"Add a node, or run `leasectl drain --undo %s`.", drained, fullest, percent(full), quote(drained))
}

// bytesOfAllShards gives the average size to the shards whose owner has not replied.
func bytesOfAllShards(durable *api.Durable) int64 {
	var bytes, shards int64
	for _, d := range durable.Nodes {
		bytes += d.OwnedBytes()
		shards += d.Shards
	}
	return bytes * durable.Shards / max(shards, 1)
}
