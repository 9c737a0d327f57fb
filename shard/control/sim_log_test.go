package control

import (
	"maps"
	"slices"

	"github.com/leasecache/leasecache/shard"
)

// simLog replaces Raft, with everything that Raft allows and nothing that it excludes.
// Proposals of a leader are agreed on in their order, at any time, even after the election of
// the next leader, until the first entry of a later term is agreed on. Then the rest of earlier
// terms is lost. A former leader learns that it was deposed when it applies that entry.
type simLog struct {
	base    []byte // the snapshot under the first of the entries
	entries [][]byte
	state   *State // with all entries applied
	terms   []*simTerm
	term    uint64 // the newest with an agreed entry
	settled bool   // no more elections
	calm    bool   // nor while other faults go on, because each leader begins its waits anew
}

// simTerm has a leader's proposals that were not agreed on yet.
type simTerm struct {
	number uint64
	leader *simProc
	queue  [][]byte // begins with the term's first entry until that was agreed on
}

// newest returns the newest term with an elected leader, or nil.
func (l *simLog) newest() *simTerm {
	if len(l.terms) == 0 {
		return nil
	}
	return l.terms[len(l.terms)-1]
}

// elect elects a leader of a new term.
func (s *sim) elect() {
	gap := 12 * simSecond
	if s.log.settled {
		gap = simSecond
	} else if s.oneIn(3) {
		gap = 3 * simSecond
	}
	s.after(nil, s.upTo(gap), s.elect)
	if last := s.log.newest(); (s.log.settled || s.log.calm) && last != nil && last.leader.term == last {
		return
	}
	var able []*simProc
	for i := range s.nodes {
		if p := s.proc(i); p != nil && p.stopped <= s.now && (s.majority(i) || s.oneIn(4)) {
			able = append(able, p)
		}
	}
	if len(able) == 0 {
		return
	}
	p := able[s.rng.IntN(len(able))]
	number := s.log.term + 1
	if newest := s.log.newest(); newest != nil {
		number = max(number, newest.number+1)
	}
	s.logf("%s is elected in term %d", p, number)
	p.term = &simTerm{number: number, leader: p, queue: [][]byte{Encode(Term{Term: number, Node: name(p.node)})}}
	p.grantor.Deposed()
	s.log.terms = append(s.log.terms, p.term)
	s.after(nil, s.delay(), func() { s.agree(p.term) })
}

// majority reports whether a node is connected to more than half of all nodes.
func (s *sim) majority(node int) bool {
	n := 0
	for i := range s.nodes {
		if i == node || (!s.cut[[2]int{i, node}] && !s.cut[[2]int{node, i}]) {
			n++
		}
	}
	return n > s.nodes/2
}

// propose adds an entry to a term's log, where it may be agreed on.
func (s *sim) propose(term *simTerm, e Entry) {
	if term == nil {
		return
	}
	s.logf("%s proposes in term %d: %T%+v", term.leader, term.number, e, e)
	term.queue = append(term.queue, Encode(e))
	s.after(nil, s.delay(), func() { s.agree(term) })
}

// agree agrees on some of a term's proposals.
func (s *sim) agree(term *simTerm) {
	at := slices.Index(s.log.terms, term)
	if at < 0 || len(term.queue) == 0 {
		return // lost, or done
	}
	if !s.majority(term.leader.node) && !s.oneIn(8) {
		s.after(nil, s.delay(), func() { s.agree(term) })
		return
	}
	if term.number > s.log.term {
		if at > 0 && s.oneIn(2) { // the new leader has entries of an old one in its log
			old := s.log.terms[s.rng.IntN(at)]
			for _, data := range old.queue[:s.rng.IntN(len(old.queue)+1)] {
				s.count("entry of an old term")
				s.commit(data, old.number)
			}
		}
		s.log.term = term.number
		s.log.terms = s.log.terms[at:]
		s.commit(term.queue[0], term.number)
		term.queue = term.queue[1:]
	}
	n := len(term.queue)
	if n > 0 && s.oneIn(2) {
		n = 1 + s.rng.IntN(n)
	}
	for _, data := range term.queue[:n] {
		s.commit(data, term.number)
	}
	if term.queue = term.queue[n:]; len(term.queue) > 0 {
		s.after(nil, s.delay(), func() { s.agree(term) })
	}
}

// commit agrees on an entry, which nodes apply later.
func (s *sim) commit(data []byte, term uint64) {
	l := &s.log
	l.entries = append(l.entries, data)
	e, err := Decode(data)
	if err != nil {
		s.failf("entry %d: %w", l.state.Index+1, err)
		return
	}
	before := &State{Shards: slices.Clone(l.state.Shards), Sessions: maps.Clone(l.state.Sessions), Offline: make(map[shard.ID][]Copy)}
	for id, copies := range l.state.Offline {
		before.Offline[id] = slices.Clone(copies)
	}
	r := l.state.Apply(l.state.Index+1, e)
	s.noteLosses(e, before)
	s.logf("agreed: %d of term %d: %T%+v: %v %v", l.state.Index, term, e, e, r.Code, r.Items)
	s.countResult(e, r)
	if err := l.state.Check(); err != nil {
		s.failf("after entry %d: %w", l.state.Index, err)
	}
	for _, p := range s.procs {
		if !p.orphan {
			s.after(p, s.delay(), p.catchUp)
		}
	}
}

// countResult counts results of entries.
func (s *sim) countResult(e Entry, r Result) {
	refused := func(items []Code) bool { return slices.ContainsFunc(items, func(c Code) bool { return c != OK }) }
	switch e := e.(type) {
	case Expire:
		if r.Code == Stale {
			s.count("expiry refused")
		} else if r.Code == OK {
			s.count("expired")
		}
	case Release:
		if r.Code == OK {
			s.count("released")
			if e.ByLock {
				s.count("released by the lock")
			}
		}
	case Renew:
		if refused(r.Items) {
			s.count("late renewal granted nothing")
		}
	case Note:
		if refused(r.Items) {
			s.count("note refused")
		}
	case Quiet:
		if refused(r.Items) {
			s.count("quiet refused")
		} else {
			s.count("quiet")
		}
	case Cancel:
		if r.Code == OK {
			s.count("cancelled")
		}
	case Set:
		if r.Code == OK {
			s.count("TTL changed")
		}
	}
}
