package client

import (
	"context"
	"slices"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/scope"
)

// ReplicaStats says where the loads of a fence with replicas have run. All but the first kind ran on the primary.
type ReplicaStats struct {
	OnReplica uint64
	NoLease   uint64 // the load had no lease, or had lost it, as happens while its key is written
	Lagging   uint64 // the replica did not reach the primary's position in time
	Failed    uint64 // the replica was unreachable, hung, or failed a statement
	Unproven  uint64 // the server could not prove that it follows the primary; the log says why
}

func replicaStats(n *scope.Places) ReplicaStats {
	return ReplicaStats{
		OnReplica: n[scope.OnReplica].Load(), NoLease: n[scope.NoLease].Load(), Lagging: n[scope.Lagging].Load(),
		Failed: n[scope.Failed].Load(), Unproven: n[scope.Unproven].Load(),
	}
}

// allowsReplica is true if no key can have an open intent, or if the cache is down, so that nobody knows. A replica can be ahead
// of what the primary shows:
//
//	1: it replays a commit, for which the primary still awaits its synchronous standby. 2: R1 reads v2 there. 3: R2 reads v1 on the primary.
func (p *readPath) allowsReplica(loads []*sharedLoad) bool {
	needsPrimary := func(l *sharedLoad) bool {
		if l.lease == nil {
			return !l.withoutCache
		}
		return p.uncacheable.has(l.owner.key) // the rejection of its fill would not say whether the lease has lasted
	}
	return !slices.ContainsFunc(loads, needsPrimary)
}

// repeatOnPrimary loads the keys again whose leases have not outlasted their load on a replica. The intent in the schedule of
// allowsReplica may have begun after the lease.
func (p *readPath) repeatOnPrimary(ctx context.Context, loads []*sharedLoad, outs []outcome, lost []string, load base.Loader) {
	var again []*sharedLoad
	var places []int
	for i, l := range loads {
		if !isFailure(outs[i].err) && slices.Contains(lost, l.owner.key) {
			l.lease, l.withoutCache = nil, false
			again = append(again, l)
			places = append(places, i)
		}
	}
	if len(again) == 0 {
		return
	}
	repeated := make([]outcome, len(again))
	defer func() { // also after a panic
		for i, place := range places {
			outs[place] = repeated[i]
		}
	}()
	p.loadOnce(ctx, again, loads, repeated, load)
}
