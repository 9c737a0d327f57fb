package diagnosis

import (
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
)

// A step that helps a whole cluster can cost values or the majority during an outage. The functions of this file decide whether
// a finding may advise such a step.

// isLost reports whether a member replies to no node.
func isLost(o *api.Overview, m *api.Member) bool { return silent(m) && !seenByOthers(o, m) }

func lacksSession(m *api.Member) bool {
	return m.State == api.StateStarting || m.State == api.StateNoSession
}

// absentBesides returns the ids of the other members that do not run, or do not serve.
func absentBesides(o *api.Overview, ids ...string) (absent []string) {
	for i := range o.Nodes {
		if m := &o.Nodes[i]; !slices.Contains(ids, m.ID) && !m.Forgotten && (isLost(o, m) || lacksSession(m)) {
			absent = append(absent, m.ID)
		}
	}
	return absent
}

// mayDrain reports whether all other nodes serve, and enough of them take shards. Durable values need two, for their backups.
func mayDrain(o *api.Overview, m *api.Member) bool {
	missing := 1
	if len(o.Placements) > 0 {
		missing = 2
	}
	for _, other := range o.Nodes {
		if other.ID != m.ID && !other.Draining && !other.Forgotten {
			missing--
		}
	}
	return missing <= 0 && o.NoLeader == "" && len(absentBesides(o, m.ID)) == 0
}

// mayForget reports whether the cluster surely needs nothing of a node that is down. A node without a session may have come
// back with an empty disk, so its copies do not count yet.
func mayForget(o *api.Overview, m *api.Member) bool {
	lead := 0 // of the voters that reply; for a moment, a node still knows a leader that is dead
	for i := range o.Nodes {
		switch other := &o.Nodes[i]; {
		case lacksSession(other):
			return false
		case other.Votes && isLost(o, other):
			lead--
		case other.Votes:
			lead++
		}
	}
	return m.OnlyCopies == 0 && o.NoLeader == "" && lead > 0
}

// mayAdviseRestart wraps a check whose findings may advise to restart a node. While other nodes are absent, it adds a warning.
func mayAdviseRestart(run check) check {
	return func(o *api.Overview) findings {
		all := run(o)
		for i, f := range all {
			var target []string
			if len(f.Nodes) == 1 {
				target = f.Nodes
			}
			if absent := absentBesides(o, target...); len(absent) > 0 {
				all[i].Cure = fmt.Sprintf("Restart no node during the outage of %s. %s", list(absent), f.Cure)
			}
		}
		return all
	}
}
