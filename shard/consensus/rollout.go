package consensus

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// rollout is what HoldRollout remembers.
type rollout struct {
	mu       sync.Mutex
	settled  bool
	backedUp atomic.Bool
	// first has the newest renewals when this node had its own session. Only a node with a newer
	// one has been running since then.
	first map[shard.Session]uint64
}

// onTheirWay is how many renewals of a dead node may still be agreed on after this node has registered: one
// that waits for others at the leader, and one whose commit was not announced yet.
const onTheirWay = 2

// HoldRollout returns why no other node should be stopped yet, or nil. Backups may be missing. And a node that has
// joined since it started reports missing voters, until it is over:
//
//	1 n1, n2 and n3 vote, and their directories do not survive a restart. 2 n3 is replaced by n4,
//	  which serves at once, but has no vote yet. 3 If n2 were replaced next, n1 would be the only
//	  one left of three voters.
//
// With fewer than three nodes no loss can be survived, so there is nothing to wait for.
func (p Operator) HoldRollout() error {
	n := p.n
	if err := n.awaitsBackups(); err != nil {
		return err
	}
	if !n.joined {
		return nil
	}
	n.rollout.mu.Lock()
	defer n.rollout.mu.Unlock()
	if n.rollout.settled {
		return nil
	}
	nodes, running := 0, map[string]bool{n.id.Node: true}
	n.fsm.view(func(st *control.State) {
		own := st.Members[n.id.Node].Session
		if own == 0 {
			return
		}
		if n.rollout.first == nil {
			n.rollout.first = make(map[shard.Session]uint64)
			for id, s := range st.Sessions {
				n.rollout.first[id] = s.Seq
			}
		}
		for id, m := range st.Members {
			if m.Session == 0 {
				continue
			}
			nodes++
			if seq, old := n.rollout.first[m.Session]; !old || st.Sessions[m.Session].Seq > seq+onTheirWay {
				running[id] = true
			}
		}
	})
	voters, missing := n.voterIDs(), []string(nil)
	for _, id := range voters {
		if !running[id] {
			missing = append(missing, id)
		}
	}
	if nodes == 0 || nodes >= 3 && len(voters)-len(missing)-1 <= len(voters)/2 {
		why := "waiting until more nodes vote"
		if len(missing) > 0 {
			why = "waiting for " + strings.Join(missing, ", ") + ", or for others to vote instead"
		}
		return fmt.Errorf("this node has joined, but the cluster cannot lose another one yet: %s", why)
	}
	n.rollout.settled = true
	return nil
}

// backupsLimit keeps a cluster without room for its backups from being unready for ever.
const backupsLimit = 5 * time.Minute

// awaitsBackups returns an error until the shards have had their backups once since this node's start.
func (n *Node) awaitsBackups() error {
	if n.rollout.backedUp.Load() || !n.hadSession.Load() || time.Since(n.locked) > backupsLimit {
		return nil
	}
	due, candidate, durable := 0, false, false
	n.fsm.view(func(st *control.State) {
		due, durable = st.BackupsDue(), st.HasDurable()
		candidate = slices.ContainsFunc(st.Candidates(0), func(c control.Candidate) bool { return c.Node == n.id.Node })
	})
	switch {
	case due > 0:
		return fmt.Errorf("the cluster cannot lose another node yet: %d shards wait for their backups", due)
	case durable && !candidate:
		return errors.New("the cluster cannot lose another node yet: the former session of this one has not ended, or its journal is damaged")
	}
	n.rollout.backedUp.Store(true)
	return nil
}
