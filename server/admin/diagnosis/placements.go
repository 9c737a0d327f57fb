package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/server/admin/api"
)

// The cluster keeps a shard's owner and backup for up to a minute after their nodes have stopped. So the checks of this file
// count only the copies on nodes that run.

// lostCopies returns those nodes of a placement that do not run, or have a damaged journal.
func lostCopies(o *api.Overview, p api.Placement) []string {
	lost := slices.Clone(p.Nodes)
	for i := range o.Nodes {
		m := &o.Nodes[i]
		renewsSession := m.State == api.StateUnreachable && m.Alive != nil && *m.Alive
		if (!isLost(o, m) || renewsSession) && !hasDamagedJournal(m) {
			lost = slices.DeleteFunc(lost, func(id string) bool { return id == m.ID })
		}
	}
	return lost
}

func countOnlyCopies(o *api.Overview) {
	for _, p := range o.Placements {
		lost := lostCopies(o, p)
		for i := range o.Nodes {
			m := &o.Nodes[i]
			hasOtherCopy := slices.ContainsFunc(p.Nodes, func(id string) bool { return id != m.ID && !slices.Contains(lost, id) })
			if slices.Contains(p.Nodes, m.ID) && !hasOtherCopy {
				m.OnlyCopies += p.Shards
			}
		}
	}
}

// awaited returns the nodes for which the durable keys of a placement wait, if they do.
func awaited(o *api.Overview, p api.Placement) []string {
	if p.Waiting || len(lostCopies(o, p)) == len(p.Nodes) {
		return p.Nodes
	}
	return nil
}

// mayBeCutOff reports whether the requested node has no leader, and cannot tell whether some other nodes are down. If
// they run, they may have a majority, and serve all durable keys.
func mayBeCutOff(o *api.Overview) bool {
	return o.NoLeader != "" && slices.ContainsFunc(o.Nodes, func(m api.Member) bool { return isLost(o, &m) && !portClosed(&m) })
}

func durableWait(o *api.Overview) findings {
	var shards int64
	var nodes []string
	for _, p := range o.Placements {
		if more := awaited(o, p); len(more) > 0 {
			shards, nodes = shards+p.Shards, append(nodes, more...)
		}
	}
	if shards == 0 {
		return nil
	}
	slices.Sort(nodes)
	cure := "Start or reconnect these nodes, on their data directories. " +
		"Do not run `leasectl forget` for a node unless its disk is lost, because that gives its values up."
	if slices.ContainsFunc(reporting(o), hasDamagedJournal) {
		cure = "Start those of them that are down on their data directories. " +
			"The others run, but have a damaged journal: see their findings."
	}
	names := strings.Join(slices.Compact(nodes), ", ")
	f := api.Finding{
		Severity: api.Critical,
		Problem:  fmt.Sprintf("the durable keys of %d shards wait for %s", shards, names),
		Detail: "Their values are only on the disks of these nodes, so their requests fail. " +
			"If a majority of the voters runs, the other keys of these shards are served, at the latest a minute after the failure.",
		Cure:    cure,
		Command: "leasectl durable",
	}
	if mayBeCutOff(o) {
		f.Problem = fmt.Sprintf("%s reaches no copy of the durable values of %d shards", o.Node, shards)
		f.Detail = fmt.Sprintf("When it last had a leader, they were only on %s. "+
			"If those nodes run and have a majority, they serve the values.", names)
	}
	return findings{f}
}

// missingBackups finds the shards with a single copy. It is silent for a single node, which can have no backup.
func missingBackups(o *api.Overview) findings {
	var shards int64
	for _, p := range o.Placements {
		if !p.Waiting && len(p.Nodes)-len(lostCopies(o, p)) == 1 {
			shards += p.Shards
		}
	}
	if shards == 0 || len(o.Nodes) < 2 || mayBeCutOff(o) {
		return nil
	}
	return findings{{
		Problem: fmt.Sprintf("%d shards have no backup", shards),
		Detail: "Their durable values are on only one running node. " +
			"After a takeover, that lasts only until the backups are rebuilt.",
		Cure: "Stop no node now. " +
			"If it lasts, start the nodes that are down, and see that the others reach each other and have room.",
		Command: "leasectl durable",
	}}
}
