package consensus

import (
	"cmp"
	"slices"
)

// votersInZones returns the most voters among nodes with these zones such that no zone has half of them. It returns 0 for fewer
// than three zones, of which one always has. So five nodes as 3/1/1 have three voters.
func votersInZones(zones []string) int {
	for total := maxVoters; total >= 3; total -= 2 {
		if len(spread(zones, total)) == total {
			return total
		}
	}
	return 0
}

// spread returns the indexes of the first nodes that may vote together, at most total. A node without a zone may not.
func spread(zones []string, total int) (chosen []int) {
	votes := make(map[string]int)
	for i, zone := range zones {
		if zone != "" && votes[zone] < total/2 && len(chosen) < total {
			votes[zone]++
			chosen = append(chosen, i)
		}
	}
	return chosen
}

// wantedVoters returns the nodes that should vote so that the loss of a zone leaves a majority: the leader, and as many of the present
// voters as possible. It returns nil if there are no such nodes, or if a voter has no zone.
func wantedVoters(self string, members []memberStatus) (wanted []string) {
	members = slices.DeleteFunc(slices.Clone(members), func(m memberStatus) bool { return m.dead(self) || !m.voter && m.well == 0 })
	rank := func(m memberStatus) int { return slices.Index([]bool{m.node == self, m.voter, true}, true) }
	slices.SortFunc(members, func(a, b memberStatus) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.node, b.node)) })
	var zones []string
	for _, m := range members {
		if m.voter && m.zone == "" {
			return nil
		}
		zones = append(zones, m.zone)
	}
	for _, i := range spread(zones, votersInZones(zones)) {
		wanted = append(wanted, members[i].node)
	}
	return wanted
}

// stepTowards returns the next change that leads to the wanted voters. A dead voter is demoted first, as in nextVoterChange, and a
// live one only while all voters are healthy:
//
//	1 n1 to n5 vote; n4 and n5 have just died. 2 n3 is demoted for the sake of its zone. 3 Two of four are no majority.
func stepTowards(self string, members []memberStatus, wanted []string) (voterChange, bool) {
	var missing, surplus string
	voters, healthy := 0, true
	for _, m := range members {
		switch wants := slices.Contains(wanted, m.node); {
		case m.voter && m.dead(self):
			return voterChange{m.node, false}, true
		case m.voter && !wants:
			surplus = m.node
		case !m.voter && wants:
			missing = m.node
		}
		if m.voter {
			voters, healthy = voters+1, healthy && (m.well > 0 || m.node == self)
		}
	}
	switch {
	case missing != "" && voters < maxVoters && (healthy || voters%2 == 0):
		return voterChange{missing, true}, true
	case surplus != "" && healthy:
		return voterChange{surplus, false}, true
	}
	return voterChange{}, false
}
