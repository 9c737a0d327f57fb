package diagnosis

import (
	"fmt"

	"github.com/leasecache/leasecache/server/admin/api"
)

// tightRoom leaves two of three nodes the room for the third one's values.
const tightRoom = 0.6

func durableRoom(_ *api.Overview, m *api.Member) findings {
	d := m.Report.Status.Durable
	if d == nil || float64(d.UsedBytes) < tightRoom*float64(d.RoomBytes) {
		return nil
	}
	f := api.Finding{
		Problem: fmt.Sprintf("%s uses %s of its room for durable values", m.ID, percent(float64(d.UsedBytes)/float64(d.RoomBytes))),
		Detail:  "When that is full, new sessions, carts and locks are refused. The loss of another node can fill it at once.",
		Cure:    "Raise --memory, of which the room is a third, add a node, or shorten the times to live.",
		Command: "leasectl durable",
	}
	if lacksDurableRoom(m) {
		f.Severity = api.Critical
	}
	return findings{f}
}

func lacksDurableRoom(m *api.Member) bool {
	d := m.Report.Status.Durable
	return d != nil && d.UsedBytes >= d.RoomBytes
}

// missingBackups is silent for a single node, which can have none.
func missingBackups(o *api.Overview) findings {
	var shards int64
	for _, m := range reporting(o) {
		if d := m.Report.Status.Durable; d != nil {
			shards += d.WithoutBackup
		}
	}
	if shards == 0 || len(o.Nodes) < 2 {
		return nil
	}
	return findings{{
		Problem: fmt.Sprintf("%d shards have no backup", shards),
		Detail:  "A crash of their owner loses their durable values. After a takeover, that lasts only until the backups are rebuilt.",
		Cure:    "Stop no node now. If it lasts, start the nodes that are down, and see that the others reach each other and have room.",
		Command: "leasectl durable",
	}}
}
