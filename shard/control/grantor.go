package control

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/placement"
)

// MovesAtOnce returns how many planned moves run at a time: few enough that clients hardly notice
// the closed shards, and enough for a node with hundreds of shards to stop within seconds.
// Each move has one batch of values in flight, so over a distant network their number sets the speed.
// Very many shards are small, and each round of moves waits for the log's disk.
func MovesAtOnce(shards int) int { return max(64, shards/256) }

// proposeAgain is the time after which a proposal without a result is repeated. A second copy
// has no effect.
const proposeAgain = Mono(500 * time.Millisecond)

// Grantor is a leader's view of time and what follows from it. It gets only the monotonic clock
// (see SurelyExpired), read after entries were applied. The zero Grantor does not lead.
//
// INVARIANT: renewals has, for each session of the State, the newest renewal that was applied
// here and when, but no earlier than the first entry of this node's own term.
type Grantor struct {
	// Slow has the nodes whose disks are slow. They keep their shards, but get no more while another node can take them.
	Slow []string

	leads    bool
	renewals map[shard.Session]seenRenewal
	excused  map[shard.Session]uint64 // the last renewal before a stall; see Stalled
	absent   Absent
	sole     shard.Session // the session that needed no renewals at the last look; see Holder.Prolong

	proposed map[shard.Session]Mono // when Expire was proposed
	last     basis                  // of the last look
	recheck  Mono                   // when to look at everything again
	moves    plannedMoves           // from the last complete look
}

type seenRenewal struct {
	seq uint64
	at  Mono
}

// basis is everything that Duties depends on except the time.
type basis struct {
	version uint64
	fresh   int
}

// Elected starts the leader's work, when this node has applied the Term entry of its own term.
// Everything that an older leader granted was sent before that, so every session counts from
// now.
//
// It does not start at the election: before that entry a leader may lack entries of an
// older one. Nor do earlier observations count, because others may have granted renewals since.
func (g *Grantor) Elected(now Mono, st *State) {
	*g = Grantor{leads: true, renewals: make(map[shard.Session]seenRenewal), proposed: make(map[shard.Session]Mono)}
	for id, s := range st.Sessions {
		g.renewals[id] = seenRenewal{s.Seq, now}
	}
}

// Paused extends every wait by a time in which this leader could not take renewals. Otherwise it would end the sessions of healthy nodes, and
// so drop their values, as soon as it runs again. Waiting longer is always safe.
func (g *Grantor) Paused(d time.Duration) {
	for id, seen := range g.renewals {
		g.renewals[id] = seenRenewal{seen.seq, seen.at + Mono(d)}
	}
}

// Stalled replaces a look while the log is too slow for any renewal; the last look was gap ago. No other node could serve the shards of a late
// one, so its wait begins anew. That happens once after each renewal, or frequent stalls would keep the session of a dead node for ever.
func (g *Grantor) Stalled(now Mono, gap time.Duration) {
	excused := make(map[shard.Session]uint64, len(g.renewals))
	for id, seen := range g.renewals {
		at := now
		if seq, ok := g.excused[id]; ok && seq == seen.seq {
			at = min(now, seen.at+Mono(gap))
		}
		g.renewals[id], excused[id] = seenRenewal{seen.seq, at}, seen.seq
	}
	g.excused = excused
}

// Deposed ends the leader's work.
func (g *Grantor) Deposed() { *g = Grantor{} }

// Applied updates the renewals after entries were applied. The session of the only member needs
// none: it counts from the first look at which there is another member, or another process of the
// node.
func (g *Grantor) Applied(now Mono, st *State) {
	if !g.leads {
		return
	}
	before := g.sole
	g.sole = st.soleSession()
	for id, s := range st.Sessions {
		if h, ok := g.renewals[id]; !ok || h.seq != s.Seq || id == g.sole || id == before {
			g.renewals[id] = seenRenewal{s.Seq, now}
		}
	}
	for id := range g.renewals {
		if _, ok := st.Sessions[id]; !ok {
			delete(g.renewals, id)
			delete(g.proposed, id)
		}
	}
}

// Duties returns the entries to propose now: for expired sessions, with new owners of their
// shards; for shards without an owner; and for planned moves that balance the shards.
func (g *Grantor) Duties(now Mono, st *State) []Entry {
	if !g.leads {
		return nil
	}
	due := g.toTakeOffline(now, st)
	takesOffline := len(due) > 0
	if !takesOffline {
		due = g.expired(now, st)
	}
	nodes := g.receivers(now, st, due)
	missing := len(nodes) < len(st.Sessions)
	nodes = g.withoutSlow(nodes, st)
	seen := basis{st.Version, len(nodes)}
	if len(due) == 0 && now < g.recheck {
		if g.last == seen {
			return nil
		}
		if !missing && g.moves.fit(nodes) {
			g.last = seen
			return g.moves.next(st)
		}
	}
	g.last, g.recheck, g.moves = seen, now+proposeAgain, plannedMoves{}
	first, then := placeShards(st, nodes, due)

	var out []Entry
	var offline TakeOffline
	for _, id := range due {
		g.proposed[id] = now
		over := Expire{Session: id, Seq: g.renewals[id].seq}
		for _, o := range first {
			if st.Shards[o.Shard].Session == id {
				over.Owners = append(over.Owners, o)
			}
		}
		if takesOffline {
			offline.Sessions = append(offline.Sessions, over)
		} else {
			out = append(out, over)
		}
	}
	if takesOffline {
		out = append(out, offline)
	}
	var assign Assign
	for _, o := range first {
		if st.Shards[o.Shard].Session == 0 {
			assign.Owners = append(assign.Owners, o)
		}
	}
	if len(assign.Owners) > 0 {
		out = append(out, assign)
	}
	if len(out) > 0 || missing {
		return out // no moves while a node is missing
	}
	if !slices.ContainsFunc(nodes, func(r receiver) bool { return !r.draining }) {
		return nil // there is no receiver
	}
	if returns := st.returns(); len(returns) > 0 {
		then = returns
	}
	g.moves = planMoves(st, nodes, then)
	return g.moves.next(st)
}

// NextExpiry returns the time until the next session has surely expired unless it is renewed, or 0 if
// there is none.
func (g *Grantor) NextExpiry(now Mono, st *State) time.Duration {
	var next time.Duration
	for id, h := range g.renewals {
		if left := st.Sessions[id].Wait - time.Duration(now-h.at); left > 0 && (next == 0 || left < next) {
			next = left
		}
	}
	return next
}

// expired returns the sessions that have surely expired, without those just proposed.
func (g *Grantor) expired(now Mono, st *State) []shard.Session {
	var due []shard.Session
	for id, h := range g.renewals {
		if SurelyExpired(h.at, st.Sessions[id].Wait, now) && !g.wasJustProposed(now, id) && !g.awaits(now, st, id) {
			due = append(due, id)
		}
	}
	slices.Sort(due)
	return due
}

func (g *Grantor) wasJustProposed(now Mono, id shard.Session) bool {
	at, asked := g.proposed[id]
	return asked && now < at+proposeAgain
}

// receiver is a node that can get shards.
type receiver struct {
	session  shard.Session
	weight   uint64
	draining bool // it shall own nothing
}

// receivers returns the nodes with a renewal within their TTL, by id. Draining nodes have no
// weight, unless all are draining. Nor have resting ones, because the least weight may keep a shard.
func (g *Grantor) receivers(now Mono, st *State, due []shard.Session) []receiver {
	var nodes []receiver
	sum := uint64(0)
	for _, id := range slices.Sorted(maps.Keys(st.Members)) {
		m := st.Members[id]
		h, ok := g.renewals[m.Session]
		if !ok || slices.Contains(due, m.Session) || now-h.at >= Mono(st.Sessions[m.Session].TTL) {
			continue
		}
		r := receiver{session: m.Session, weight: max(m.Weight, 1)}
		if m.Draining || m.Removed || st.Sessions[m.Session].Draining {
			r.weight, r.draining = 0, true
		}
		sum += r.weight
		nodes = append(nodes, r)
	}
	anyAwake := slices.ContainsFunc(nodes, func(r receiver) bool { return r.weight >= mebibyte })
	for i := range nodes {
		switch {
		case sum == 0:
			nodes[i].weight = 1
		case anyAwake && nodes[i].weight < mebibyte:
			nodes[i].weight = 0
		}
	}
	return nodes
}

// withoutSlow removes the slow nodes from the receivers of shards, unless no others are left. It keeps those that are draining,
// because their shards must still move.
func (g *Grantor) withoutSlow(nodes []receiver, st *State) []receiver {
	slow := func(r receiver) bool { return slices.Contains(g.Slow, st.Sessions[r.session].Node) }
	if !slices.ContainsFunc(nodes, func(r receiver) bool { return !r.draining && !slow(r) }) {
		return nodes
	}
	return slices.DeleteFunc(nodes, func(r receiver) bool { return !r.draining && slow(r) })
}

// placeShards returns new owners for shards without a live one (first), and the moves that
// balance the rest (then). It leaves out shards of sessions that are only late.
func placeShards(st *State, nodes []receiver, due []shard.Session) (first, then []Assignment) {
	place := make(map[shard.Session]int, len(nodes)+len(due)+1)
	place[0] = placement.None
	for _, id := range due {
		place[id] = placement.None
	}
	weights := make([]uint64, len(nodes))
	for i, n := range nodes {
		place[n.session], weights[i] = i, n.weight
	}
	var ids []shard.ID
	var owners []int
	for i := range st.Shards {
		if p, ok := place[st.Shards[i].Session]; ok {
			ids, owners = append(ids, shard.ID(i)), append(owners, p)
		}
	}
	for _, m := range placement.Even(weights, owners) {
		id := ids[m.Shard]
		o := Assignment{id, st.Shards[id].Epoch, nodes[m.To].session}
		if m.From == placement.None {
			first = append(first, o)
		} else {
			then = append(then, o)
		}
	}
	slices.SortFunc(first, func(a, b Assignment) int { return cmp.Compare(a.Shard, b.Shard) })
	// A node that stops has little time, so its shards leave first, and no others meanwhile.
	stays := func(m Assignment) bool { return !st.Sessions[st.Shards[m.Shard].Session].Draining }
	if urgent := slices.DeleteFunc(slices.Clone(then), stays); len(urgent) > 0 {
		then = urgent
	}
	// Shards with equal low bits share a partition of their owner's store, and one walk over it finds the values of all.
	slices.SortFunc(then, func(a, b Assignment) int {
		return cmp.Compare(bits.Reverse32(uint32(a.Shard)), bits.Reverse32(uint32(b.Shard)))
	})
	return first, then
}

// plannedMoves are the moves that balance the shards among some nodes. They stay right while nothing
// but these moves happens, so the end of each one costs no look at all shards.
type plannedMoves struct {
	nodes []receiver
	rest  []Assignment // not proposed yet
	under []Assignment // proposed or under way
}

func planMoves(st *State, nodes []receiver, moves []Assignment) plannedMoves {
	p := plannedMoves{nodes: nodes, rest: moves}
	for i := range st.Shards {
		if s := &st.Shards[i]; s.Transfer.ID != 0 {
			p.under = append(p.under, Assignment{shard.ID(i), s.Epoch, s.Transfer.To})
		}
	}
	return p
}

// fit reports whether there are more moves, and they are still those to the right nodes.
func (p *plannedMoves) fit(nodes []receiver) bool {
	return len(p.rest) > 0 && slices.Equal(nodes, p.nodes)
}

// next returns the next moves to propose, if fewer than MovesAtOnce are under way. The end of a move, and
// everything else that makes one wrong, changes the epoch of its shard.
func (p *plannedMoves) next(st *State) []Entry {
	p.under = slices.DeleteFunc(p.under, func(m Assignment) bool { return st.Shards[m.Shard].Epoch != m.Epoch })
	byOwner := make(map[shard.Session]*Plan)
	var out []*Plan
	for len(p.under) < MovesAtOnce(len(st.Shards)) && len(p.rest) > 0 {
		m := p.rest[0]
		p.rest = p.rest[1:]
		s := &st.Shards[m.Shard]
		if s.Transfer.ID != 0 || s.Epoch != m.Epoch {
			continue
		}
		p.under = append(p.under, m)
		plan := byOwner[s.Session]
		if plan == nil {
			plan = &Plan{From: s.Session}
			byOwner[s.Session] = plan
			out = append(out, plan)
		}
		plan.Moves = append(plan.Moves, m)
	}
	entries := make([]Entry, len(out))
	for i, plan := range out {
		entries[i] = *plan
	}
	return entries
}
