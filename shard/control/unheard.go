package control

import "time"

// Unheard returns for how long this leader has had the renewals of no majority of the voters, or 0. A majority still confirms its entries,
// or its own session would be silent too. Raft uses the leader's connections, and renewals use those of the other nodes:
//
//	1 A firewall closes the leader's cluster port. 2 Raft goes on. 3 The leader ends the sessions of all healthy nodes.
func (g *Grantor) Unheard(now Mono, st *State, voters []string) time.Duration {
	heard := 0
	var longest time.Duration
	for _, node := range voters {
		id := st.Members[node].Session
		silence := g.silence(now, id)
		isSilent := silence > st.Sessions[id].TTL*2/3
		switch {
		case node == st.Leader && (id == 0 || isSilent):
			return 0
		case id == 0:
		case isSilent && !st.Sessions[id].Draining && !g.absent.has(now, st, id):
			longest = max(longest, silence)
		default:
			heard++
		}
	}
	if heard > len(voters)/2 {
		return 0
	}
	return longest
}
