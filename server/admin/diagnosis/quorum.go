package diagnosis

import (
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
)

// quorum finds why there is no leader, or that the majority has no voter to spare. A node whose disk has failed cannot store
// a vote, and may remember a leader that is gone.
func quorum(o *api.Overview) findings {
	var voters int
	var missing, broken []string
	var mayRun []*api.Member
	for i := range o.Nodes {
		m := &o.Nodes[i]
		if !m.Votes {
			continue
		}
		voters++
		if silent(m) {
			missing = append(missing, m.ID)
			if !portClosed(m) {
				mayRun = append(mayRun, m)
			}
		} else if m.Report != nil && diskFailed(m.Report) && len(o.Nodes) > 1 { // a single node serves on
			broken = append(broken, m.ID)
		}
	}
	reached, majority := voters-len(missing), voters/2+1
	able := reached - len(broken)
	led := nodesWith(o, func(r *api.Report) bool { return !diskFailed(r) && r.Status.Leader != "" })
	unled := nodesWith(o, func(r *api.Report) bool { return !diskFailed(r) && r.Status.Leader == "" })
	leaderless := o.NoLeader != ""
	if isViewOutdated(o) && len(led)+len(unled) > 0 {
		leaderless = len(led) == 0
	}
	isStarting := slices.ContainsFunc(o.Nodes, func(m api.Member) bool { return m.ID == o.Node && m.State == api.StateStarting })
	switch {
	case leaderless && len(led) > 0 && isStarting: // the leader has not called it yet
		return nil
	case leaderless && len(led) > 0:
		return findings{{
			Severity: api.Critical, Nodes: []string{o.Node},
			Problem: o.Node + " is cut off from the leader",
			Detail: fmt.Sprintf("There is a leader for %s, but its messages do not arrive here, "+
				"so this node serves nothing.", list(led)),
			Cure: "Check firewall and routes to this node's cluster port, " +
				"and that --advertise is the address at which others reach it.",
			Command: "leasectl nodes",
		}}
	case leaderless && len(mayRun) >= majority:
		return findings{{
			Severity: api.Critical, Nodes: []string{o.Node},
			Problem: fmt.Sprintf("%s is cut off from the majority: it reaches %d of %d voters", o.Node, reached, voters),
			Detail: fmt.Sprintf("It has no leader and serves nothing. There is no reply from %s: "+
				"the network is partitioned, or they hang or are down. %s: %s.",
				list(missing), mayRun[0].ID, mayRun[0].Error),
			Cure: fmt.Sprintf("Ask a node on the other side. "+
				"If it has a leader, fix the network of %s; otherwise bring the voters back.", o.Node),
			Command: onNode(mayRun[0], "doctor"),
		}}
	case leaderless && reached < majority && len(missing) > 0:
		detail := "Without a leader no node may serve. Readers go to the database, and updates fail."
		for _, m := range mayRun { // lostNode names the others
			detail += fmt.Sprintf(" %s may still be running: it hangs, is cut off, or its machine is down.", m.ID)
		}
		return findings{{
			Severity: api.Critical, Nodes: missing,
			Problem: fmt.Sprintf("The cluster has lost its quorum: %d of %d voters reply", reached, voters),
			Detail:  detail,
			Cure: fmt.Sprintf("Start or reconnect %s. "+
				"Only if their data is lost for good, see `leasectl recover --help`.", list(missing)),
			Command: "systemctl start leasecached",
		}}
	case leaderless && able < majority && len(broken) > 0:
		cure := fmt.Sprintf("Repair the disk of %s.", list(broken))
		if len(missing) > 0 {
			cure = fmt.Sprintf("Start or reconnect %s, or repair the disk of %s.", list(missing), list(broken))
		}
		return findings{{
			Severity: api.Critical, Nodes: slices.Concat(missing, broken),
			Problem: fmt.Sprintf("The cluster has lost its quorum: %d of %d voters can vote", able, voters),
			Detail: fmt.Sprintf("Without a leader no node may serve. "+
				"A vote must be written to the disk, which fails on %s.", list(broken)),
			Cure:    cure,
			Command: "leasectl nodes",
		}}
	case leaderless && !isViewOutdated(o):
		return findings{{
			Severity: api.Critical,
			Problem:  o.Node + " knows no leader",
			Detail:   o.NoLeader + ".",
			Cure:     "An election takes seconds. If this persists, check the disks of the voters and the network between them.",
			Command:  "leasectl nodes",
		}}
	case able < voters && able == majority:
		unable := slices.Concat(missing, broken)
		return findings{{
			Nodes:   unable,
			Problem: "The loss of one more voter stops the cluster",
			Detail:  fmt.Sprintf("%d of %d voters can vote, which is the smallest possible majority.", able, voters),
			Cure:    fmt.Sprintf("Bring back or replace %s before you restart any other node.", list(unable)),
			Command: "leasectl nodes",
		}}
	}
	return nil
}

func diskFailed(r *api.Report) bool { return r.Status.DiskError != "" }

// isViewOutdated reports whether the disk of the requested node has failed, so that it learns of no renewal and no election.
func isViewOutdated(o *api.Overview) bool { return slices.Contains(nodesWith(o, diskFailed), o.Node) }
