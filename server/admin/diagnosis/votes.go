package diagnosis

import (
	"fmt"

	"github.com/leasecache/leasecache/server/admin/api"
)

// drainedVoter finds a node that somebody probably means to stop, although the cluster needs its vote.
func drainedVoter(o *api.Overview, m *api.Member) findings {
	if !m.Draining || !m.VoteNeeded || silent(m) {
		return nil
	}
	var nodes []api.Node
	for _, other := range o.Nodes {
		nodes = append(nodes, other.Node)
	}
	return findings{{
		Problem: "Do not stop " + m.ID + ": it is drained, but the majority needs its vote",
		Detail:  "A drain moves shards, and no vote. Without a majority, no node serves.",
		Cure:    BeforeStop(nodes, m.ID),
		Command: "leasectl nodes",
	}}
}

// BeforeStop says what an operator must do before stopping a node whose vote the majority needs.
func BeforeStop(nodes []api.Node, id string) string {
	var down []string
	for _, n := range nodes {
		if n.Votes && n.Alive != nil && !*n.Alive {
			down = append(down, n.ID)
		}
	}
	if len(down) > 0 {
		return fmt.Sprintf("First bring back or replace %s.", list(down))
	}
	return fmt.Sprintf("First add nodes until three vote. To remove it for good, run `leasectl forget %s` while it still runs, which passes its vote on.", quote(id))
}
