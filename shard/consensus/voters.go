package consensus

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	maxVoters = 5
	// stableFor is how long a node must be healthy before it votes.
	stableFor = 3 * time.Second
	// A voter that is silent for replaceAfter gives its vote to a ready spare. Only after deadFor may the number of voters fall for its sake.
	replaceAfter = 8 * time.Second
	deadFor      = time.Minute
)

// memberStatus is a member as the leader sees it.
type memberStatus struct {
	node    string
	voter   bool
	well    time.Duration // how long it has been reachable with an up-to-date log
	silent  time.Duration
	zone    string
	unasked bool // it may have a zone, but has not said so yet
}

func (m memberStatus) dead(self string) bool { return m.node != self && m.silent >= deadFor }

// voterChange gives a node a vote, or takes it away.
type voterChange struct {
	node string
	vote bool
}

// nextVoterChange returns the next change to make, if any; self is the leader. With three zones or more,
// wantedVoters decides, and otherwise the rules below.
//
// There are at most five voters, and an odd number: an even number survives no more failures
// than the odd one below, and has one more node that can fail. So of two nodes one votes. If a
// voter was removed and no other node can replace it, one of the rest loses its vote:
//
//	1 n1, n2, n3 vote; n3 is removed. 2 If n1 and n2 voted, the loss of either would stop both.
//	  3 n2 loses its vote: only the loss of n1 does.
//
// That is never the leader, and a dead voter before any other. It waits while another node may
// soon be healthy enough to make the number odd.
//
// A healthy node replaces a dead voter. The dead one is demoted first. That needs a majority
// with it counted, and leaves a majority of the rest:
//
//	1 Voters are n1 to n5; n4 and n5 are dead. 2 If n6 were promoted first, there would be six
//	  voters; four are a majority, and four are alive. 3 n3 dies: nothing can be agreed on,
//	  although the same failures leave a majority of n1, n2, n3, n6 and n5.
func nextVoterChange(self string, members []memberStatus) (voterChange, bool) {
	if slices.ContainsFunc(members, func(m memberStatus) bool { return m.unasked && (m.well > 0 || m.voter && !m.dead(self)) }) {
		return voterChange{}, false
	}
	members = withReplaceableDead(self, members)
	if wanted := wantedVoters(self, members); wanted != nil {
		return stepTowards(self, members, wanted)
	}
	var ready, dead, others []memberStatus
	voters, alive, coming := 0, 0, false
	for _, m := range members {
		switch {
		case m.voter:
			voters++
			if !m.dead(self) {
				alive++
			} else {
				dead = append(dead, m)
			}
			if m.node != self {
				others = append(others, m)
			}
		case m.well > 0:
			ready = append(ready, m)
		case m.silent < deadFor:
			coming = true
		}
	}
	longest := func(of []memberStatus, by func(memberStatus) time.Duration) string {
		return slices.MaxFunc(of, func(a, b memberStatus) int {
			return cmp.Or(cmp.Compare(by(a), by(b)), -cmp.Compare(a.node, b.node))
		}).node
	}
	if len(ready) == 0 {
		if voters%2 == 1 || voters == 0 || coming || alive <= voters/2 {
			return voterChange{}, false
		}
		// The one with the longest silence: a dead one, if there is any.
		return voterChange{longest(others, func(m memberStatus) time.Duration { return m.silent }), false}, true
	}
	switch {
	case len(dead) > 0 && alive > (voters-1)/2:
		return voterChange{longest(dead, func(m memberStatus) time.Duration { return m.silent }), false}, true
	case voters >= maxVoters, voters%2 == 1 && len(ready) < 2:
		return voterChange{}, false
	}
	return voterChange{longest(ready, func(m memberStatus) time.Duration { return m.well }), true}, true
}

// withReplaceableDead counts one silent voter as dead early, if a spare can take its vote at once, and the votes stay spread over the zones.
func withReplaceableDead(self string, members []memberStatus) []memberStatus {
	voters, healthy, spare := 0, 0, false
	for _, m := range members {
		if !m.voter {
			spare = spare || m.well > 0
			continue
		}
		voters++
		if m.node == self || m.silent <= maxSilence {
			healthy++
		}
	}
	if !spare || voters%2 == 0 || healthy <= voters/2 { // with an even number, the spare gets a vote first
		return members
	}
	for i, m := range members {
		if !m.voter || m.node == self || m.silent < replaceAfter {
			continue
		}
		assumed := slices.Clone(members)
		assumed[i].silent = max(m.silent, deadFor)
		if len(wantedVoters(self, assumed)) >= len(wantedVoters(self, members)) {
			return assumed
		}
	}
	return members
}

func voters(c raft.Configuration) int {
	n := 0
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			n++
		}
	}
	return n
}
