package peer

import "fmt"

// Reason is why two nodes do not connect. The numbers are part of the protocol.
type Reason byte

const (
	accepted Reason = iota
	OtherVersion
	// SameNode: a node reached itself, or a copy of its data directory.
	SameNode
	// SameID: two nodes have one id.
	SameID
	OtherCluster
	OtherIncarnation
	// OtherBirth: the id is known with another data directory.
	OtherBirth
	// NoCluster: one end of a raft stream has not joined yet.
	NoCluster
	// OtherNode: another node is at the dialled address.
	OtherNode
	// Removed: the node was removed from its cluster.
	Removed
)

// Refusal ends a connection in the handshake. Both sides get the same sentence, so it names
// both nodes.
type Refusal struct {
	Reason Reason
	Text   string
}

func (r *Refusal) Error() string { return r.Text }

// refuse returns why the two nodes do not connect, or nil. want is the node that was dialled,
// or "".
func refuse(ours, theirs Hello, stream byte, want string, cfg *Config) *Refusal {
	no := func(r Reason, form string, args ...any) *Refusal {
		return &Refusal{Reason: r, Text: fmt.Sprintf(form, args...)}
	}
	// Each cluster has its own names: the first node of most is n1.
	oneCluster := ours.Joining() || theirs.Joining() || ours.Cluster == theirs.Cluster
	if oneCluster && ours.Node == theirs.Node {
		if ours.Birth == theirs.Birth {
			return no(SameNode, "%s reached itself, or a copy of its data directory: name another node in --join, "+
				"or start the copy on an empty directory under another --node-id", ours.Node)
		}
		return no(SameID, "two nodes are called %s: start one of them under another --node-id", ours.Node)
	}
	if want != "" && want != theirs.Node {
		return no(OtherNode, "%s is at the address of %s: start %s with the --cluster address where it can be reached now, "+
			"or run `leasectl forget %s` if it is lost for good", theirs.Node, want, want, want)
	}
	switch {
	case (ours.Joining() || theirs.Joining()) && stream == raftStream:
		return no(NoCluster, "%s has not joined the cluster yet: start it with --join and the address of a member", joiner(ours, theirs).Node)
	case ours.Joining() || theirs.Joining():
	case ours.Cluster != theirs.Cluster:
		return no(OtherCluster, "%s is in cluster %s and %s in cluster %s, and two clusters cannot merge: correct the address, "+
			"or start one of the two on an empty data directory to join the other", ours.Node, ours.Cluster, theirs.Node, theirs.Cluster)
	case ours.Incarnation != theirs.Incarnation:
		left, now := ours, theirs
		if left.Incarnation > now.Incarnation {
			left, now = now, left
		}
		return no(OtherIncarnation, SupersededText, now.Cluster, left.Node, left.Node)
	}
	// Before births are compared: another directory may have the id by now.
	if cfg.Removed != nil && !ours.Joining() && cfg.Removed(theirs.Node, theirs.Birth) {
		return no(Removed, RemovedText, theirs.Node)
	}
	// Only the leader judges the birth of a joining node: other nodes may not know yet that its
	// id is free.
	if cfg.Known != nil && !theirs.Joining() {
		if birth, ok := cfg.Known(theirs.Node); ok && birth != theirs.Birth {
			return no(OtherBirth, "%s knows %s with another data directory: if %s was removed and has joined again, wait until %s has caught up; "+
				"otherwise start %s on an empty directory under another --node-id, with --join", ours.Node, theirs.Node, theirs.Node, ours.Node, theirs.Node)
		}
	}
	return nil
}

// RemovedText says what to do with a removed node, given its id.
const RemovedText = "%s was removed from its cluster; to let it join again, start it with an empty data directory"

// SupersededText says what to do with a node whose cluster was recovered without it, given the
// cluster and twice the node's id.
const SupersededText = "cluster %s was recovered without %s: start %s on an empty data directory under another --node-id, with --join"

func joiner(a, b Hello) Hello {
	if a.Joining() {
		return a
	}
	return b
}

func refuseVersion(node string, theirs uint16, other string) *Refusal {
	return &Refusal{Reason: OtherVersion, Text: fmt.Sprintf(
		"%s speaks version %d of the protocol between nodes and %s version %d: run the same release on both", node, version, other, theirs)}
}
