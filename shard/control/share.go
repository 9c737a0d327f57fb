package control

import (
	"cmp"
	"slices"
)

// ShareAfterLoss returns the share of the cluster's durable values of which a node has a copy after the loss of one other node.
// It also returns the node whose loss makes that share the largest; "" if there is no other one.
func (o *Overview) ShareAfterLoss(id string) (share float64, lost string) {
	serving := slices.DeleteFunc(slices.Clone(o.Nodes), func(n NodeStatus) bool {
		return n.Session == 0 || n.Draining || n.Removed || n.Stops
	})
	// A tie names the larger node.
	slices.SortStableFunc(serving, func(a, b NodeStatus) int { return cmp.Compare(b.Weight, a.Weight) })
	for i, n := range serving {
		survivors := slices.Concat(serving[:i], serving[i+1:])
		if after := DurableShare(survivors, id); n.ID != id && after > share {
			share, lost = after, n.ID
		}
	}
	return max(share, DurableShare(serving, id)), lost
}

// DurableShare returns the share of the cluster's durable values of which a node has a copy if just these nodes serve.
// It follows the placement of shards by weight, and wantedBackup.
func DurableShare(nodes []NodeStatus, id string) (share float64) {
	var total float64
	for _, owner := range nodes {
		weight := float64(max(owner.Weight, 1))
		total += weight
		share += weight * shareOfOwner(nodes, &owner, id)
	}
	return share / max(total, 1)
}

// shareOfOwner returns the share of an owner's values of which a node has a copy.
func shareOfOwner(nodes []NodeStatus, owner *NodeStatus, id string) float64 {
	if owner.ID == id {
		return 1
	}
	apart := func(n NodeStatus) bool { return n.Zone != "" && n.Zone != owner.Zone }
	anyApart := slices.ContainsFunc(nodes, apart)
	var own, total float64
	for _, n := range nodes {
		if n.ID == owner.ID || anyApart && !apart(n) {
			continue
		}
		total += float64(max(n.Weight, 1))
		if n.ID == id {
			own = float64(max(n.Weight, 1))
		}
	}
	return own / max(total, 1)
}
