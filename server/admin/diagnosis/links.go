package diagnosis

import (
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
)

// A slow node makes the commands of all nodes slow, as they forward to it, and it measures long
// round trips to all of them. So neither shows which node is at fault. Two things do: how late the
// timers of a process run, and the shortest round trip that any other node has to it.
const (
	slowRoundTripUS = 4_000
	slowNetworkUS   = 50_000
	resentUS        = 100_000 // TCP resends after 200 ms; the histogram is coarse
	slowFactor      = 4       // against the other nodes: if all share a busy machine, none is at fault
	shortStallUS    = 10_000  // counts if other nodes do better
	longStallUS     = 50_000
)

// shortestRoundTrip returns the shortest round trip among the links that match. It returns 0 if no link matches.
func shortestRoundTrip(o *api.Overview, match func(from, to string) bool) (us int64) {
	for _, m := range reporting(o) {
		for _, l := range m.Report.Links {
			if l.RoundTripUS > 0 && match(m.ID, l.To) && (us == 0 || l.RoundTripUS < us) {
				us = l.RoundTripUS
			}
		}
	}
	return us
}

func roundTripWithout(o *api.Overview, m *api.Member) int64 {
	return shortestRoundTrip(o, func(from, to string) bool { return from != m.ID && to != m.ID })
}

func repliesLate(o *api.Overview, m *api.Member) bool {
	others := roundTripWithout(o, m)
	return others > 0 && m.RoundTripUS >= slowRoundTripUS+slowFactor*others
}

// losesPackets reports whether most links from and to m often have a long delay, and no other link has.
// A pause of m delays only the links to it, which are half.
func losesPackets(o *api.Overview, m *api.Member) bool {
	var own, delayed int
	var others int64
	for _, from := range reporting(o) {
		for _, l := range from.Report.Links {
			if from.ID != m.ID && l.To != m.ID {
				others = max(others, l.P95US)
				continue
			}
			own++
			if l.P95US >= resentUS {
				delayed++
			}
		}
	}
	return 2*delayed > own && others > 0 && others < slowNetworkUS
}

func stalls(o *api.Overview, m *api.Member) bool {
	own := m.Report.StallUS
	better := nodesWith(o, func(r *api.Report) bool { return slowFactor*r.StallUS <= own })
	return own >= longStallUS || own >= shortStallUS && (len(better) > 0 || len(o.Nodes) == 1)
}

// slowNodes blames no single node if all stall alike: a drain would only move the shards to another slow one.
func slowNodes(o *api.Overview) findings {
	var nodes []string
	var late []int64
	for _, m := range reporting(o) {
		nodes, late = append(nodes, m.ID), append(late, m.Report.StallUS)
	}
	if len(nodes) < 2 || slices.Max(late) < longStallUS || slices.Max(late) >= slowFactor*slices.Min(late) {
		return eachReport(slowNode)(o)
	}
	return findings{{
		Nodes:   nodes,
		Problem: list(nodes) + " are short of CPU time",
		Detail:  fmt.Sprintf("Their processes run %s to %s late on average, so moving shards does not help.", micros(slices.Min(late)), micros(slices.Max(late))),
		Cure:    "Look for what they share: a busy machine, or the same CPU limit. On their machines:",
		Command: "vmstat 1 5",
	}}
}

func slowNode(o *api.Overview, m *api.Member) findings {
	if m.State != api.StateSlow {
		return nil
	}
	f := api.Finding{Problem: m.ID + " is slow", Command: onNode(m, "top")}
	switch {
	case stalls(o, m):
		f.Detail = fmt.Sprintf("Its process stalls: it runs %s late on average.", micros(m.Report.StallUS))
		f.Cure = "Look on its machine for a CPU limit, swapping, or other busy programs."
	case repliesLate(o, m):
		f.Detail = fmt.Sprintf("A round trip to it takes %s, compared with %s between the other nodes.", micros(m.RoundTripUS), micros(roundTripWithout(o, m)))
		f.Cure = "Check its network, then the load of its machine."
	default:
		f.Detail = fmt.Sprintf("One in 20 round trips with it takes %s or more, as when packets are lost.", micros(resentUS))
		f.Cure = "Look for dropped packets on its machine (`ip -s link`), and on the network path to it."
	}
	if m.Shards == 0 || !slices.ContainsFunc(o.Nodes, func(other api.Member) bool { return other.State == api.StateOK }) {
		return findings{f}
	}
	f.Detail += fmt.Sprintf(" Requests for its %d shards are slow through every node.", m.Shards)
	if mayDrain(o, m) {
		f.Cure += " Meanwhile, move its shards to the others."
		f.Command = "leasectl drain " + quote(m.ID)
	}
	return findings{f}
}

// slowNetwork finds delays that no single node explains, as in a cluster of two.
func slowNetwork(o *api.Overview) findings {
	if len(nodesWith(o, func(r *api.Report) bool { return r.StallUS >= shortStallUS })) > 0 {
		return nil
	}
	return eachPair(o, func(a, b *api.Member) findings {
		us := min(link(a, b).RoundTripUS, link(b, a).RoundTripUS)
		if us < slowNetworkUS || link(a, b).Lost > 0 || a.State == api.StateSlow || b.State == api.StateSlow {
			return nil
		}
		return findings{{
			Problem: fmt.Sprintf("The network between %s and %s is slow", a.ID, b.ID),
			Detail:  fmt.Sprintf("A round trip takes %s, and so does each forwarded request.", micros(us)),
			Cure:    fmt.Sprintf("Look for delay and lost packets between %s and %s.", a.Peers, b.Peers),
			Command: "leasectl top",
		}}
	})
}

// partitions finds nodes that run, but do not reach each other.
func partitions(o *api.Overview) findings {
	return eachPair(o, func(a, b *api.Member) findings {
		if !link(a, b).Broken && !link(b, a).Broken || !isUp(o, a) || !isUp(o, b) {
			return nil
		}
		f := api.Finding{
			Severity: api.Critical,
			Problem:  fmt.Sprintf("The network is partitioned between %s and %s", a.ID, b.ID),
			Detail:   "Both are running, but requests that one forwards to the other fail.",
			Cure:     fmt.Sprintf("Check firewall, routes and certificates between %s and %s, in both directions.", a.Peers, b.Peers),
			Command:  "leasectl nodes",
		}
		spare := b
		if b.ID == o.Leader || a.ID != o.Leader && a.Shards == 0 { // a node that does not reach the leader loses its shards anyway
			spare = a
		}
		f.Cure += " Meanwhile, send no clients to " + spare.ID + "."
		if spare.Shards > 0 && !spare.Draining && mayDrain(o, spare) {
			f.Cure += " Move its shards to the others."
			f.Command = "leasectl drain " + quote(spare.ID)
		}
		return findings{f}
	})
}

// isUp reports whether the process of a member replies, at least to some node.
func isUp(o *api.Overview, m *api.Member) bool { return m.Report != nil || seenByOthers(o, m) }

// seenByOthers reports whether some node has lost its link to m, while another has lost no probe.
func seenByOthers(o *api.Overview, m *api.Member) bool {
	var broken, whole bool
	for _, from := range reporting(o) {
		l := link(from, m)
		broken = broken || l.Broken
		whole = whole || l.RoundTripUS > 0 && l.Lost == 0 && !isYoung(from) // a young node has not seen m's downtime
	}
	return broken && whole
}

// link returns what one member has measured of its link to another. It returns the zero value if nothing was measured.
func link(from, to *api.Member) api.Link {
	if from.Report != nil {
		for _, l := range from.Report.Links {
			if l.To == to.ID {
				return l
			}
		}
	}
	return api.Link{}
}

// eachPair runs a check of the network for each two members. It leaves out young ones, whose links still show their downtime.
func eachPair(o *api.Overview, run func(a, b *api.Member) findings) (all findings) {
	for j := range o.Nodes {
		for i := range j {
			if isYoung(&o.Nodes[i]) || isYoung(&o.Nodes[j]) {
				continue
			}
			for _, f := range run(&o.Nodes[i], &o.Nodes[j]) {
				f.Nodes = []string{o.Nodes[i].ID, o.Nodes[j].ID}
				all = append(all, f)
			}
		}
	}
	return all
}
