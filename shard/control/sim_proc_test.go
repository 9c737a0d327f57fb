package control

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// simProc is one process of a node. A node may have two, if the first was taken for dead.
type simProc struct {
	s    *sim
	node int
	life uint64

	dead     bool
	old      bool  // another process of the node has replaced it
	orphan   bool  // belongs to a superseded incarnation: it gets no messages
	stopping bool  // serves nothing and releases what it has
	stopped  int64 // does nothing before that time
	asleep   int64 // its monotonic clock stands still until then
	behind   int64 // applies nothing before that time
	stepped  int64 // when its wall clock was stepped
	birth    int   // of its data directory

	// What its clocks show is counted from since on.
	rate  int64 // of 1100
	since int64
	mono  int64
	wall  int64 // difference from the monotonic clock

	st      *State
	holder  *Holder
	grantor Grantor
	term    *simTerm // in which it believes that it leads
	batch   []Renewal
	sentAt  int64

	open    map[shard.ID]*simShard
	imports map[simTransfer]*simImport
	resets  map[shard.ID]bool
	values  [maxSimShards]simValues
	resumes Resume
	journal JournalID
}

func (p *simProc) String() string { return fmt.Sprintf("n%d/%d", p.node, p.life) }

// start starts a process of a node from the disk of the previous one.
func (s *sim) start(node int) *simProc {
	disk := s.log.base
	if before := s.proc(node); before != nil {
		disk = before.st.Snapshot()
		before.old = true
		s.count("two processes of a node")
	} else if n := len(s.procs); n > 0 {
		for _, q := range s.procs {
			if q.node == node && q.dead && !q.orphan {
				disk = q.st.Snapshot()
			}
		}
	}
	st, err := Restore(disk)
	if err != nil {
		s.failf("%s starts: %w", name(node), err)
		return nil
	}
	s.lives++
	p := &simProc{
		s: s, node: node, life: s.lives, st: st,
		rate: []int64{1000, 1200, 1000 + s.rng.Int64N(201)}[s.rng.IntN(3)], since: s.now,
		birth: s.births[node],
		mono:  s.rng.Int64N(1000 * simSecond), wall: s.rng.Int64N(1000 * simSecond),
		open: make(map[shard.ID]*simShard), imports: make(map[simTransfer]*simImport), resets: make(map[shard.ID]bool),
	}
	p.holder = NewHolder(name(node), p.birthID(), p.life)
	p.holder.Patience = time.Duration(p.life%2) * time.Hour
	if s.journals {
		s.loadJournal(p)
	}
	s.procs = append(s.procs, p)
	s.logf("%s starts", p)
	s.after(p, s.upTo(simSecond/10), p.tick)
	s.after(p, s.delay(), p.catchUp)
	return p
}

// proc returns the newest living process of a node, or nil.
func (s *sim) proc(node int) *simProc {
	for _, p := range s.procs {
		if p.node == node && !p.dead && !p.old && !p.orphan {
			return p
		}
	}
	return nil
}

func (s *sim) kill(p *simProc) {
	s.logf("%s is killed", p)
	p.dead, p.term = true, nil
}

// read reads the process's clocks.
func (p *simProc) read() Reading {
	mono := p.mono + max(0, p.s.now-p.since)*p.rate/1100
	return Reading{Mono(mono), Wall(mono + p.wall)}
}

// setClock continues from the current readings at another rate, after a sleep.
func (p *simProc) setClock(rate, sleep int64) {
	now := p.read()
	p.mono, p.since, p.rate = int64(now.Mono), p.s.now+sleep, rate
	p.wall += sleep
	p.asleep = max(p.asleep, p.since)
}

// live returns the session under which the process may serve, by its own clocks.
func (p *simProc) live() shard.Session {
	session, _, ok := p.holder.Live(p.read())
	if !ok || p.stopping {
		return 0
	}
	return session
}

// tick runs ten times a second.
func (p *simProc) tick() {
	s := p.s
	if p.st.WasRemoved(name(p.node), p.birthID()) {
		p.restartRemoved()
		return
	}
	s.after(p, simSecond/20+s.upTo(simSecond/10), p.tick)
	now := p.read()
	if p.holder.Expire(now) {
		p.drop()
	}
	p.prolong()
	if int64(now.Mono) > p.sentAt+int64(p.st.Settings.RenewEvery()) || s.oneIn(20) {
		p.sentAt = int64(now.Mono)
		if _, ok := p.st.Members[name(p.node)]; !ok && p.st.Cluster != "" {
			p.send(PutMember{Node: name(p.node), Birth: p.birthID(), Weight: 1})
		}
		if !p.stopping {
			for _, e := range p.holder.Send(p.read()) {
				p.send(e)
			}
		}
		for id := range p.resets {
			p.send(Reset{Session: p.holder.session, Items: []ShardEpoch{{id, p.st.Shards[id].Epoch}}})
		}
	}
	p.lead()
	p.work()
	p.tendBackups()
}

func (p *simProc) birthID() string { return fmt.Sprintf("b%d", p.birth) }

// restartRemoved ends a removed process. Later the node joins with another directory.
func (p *simProc) restartRemoved() {
	s := p.s
	p.holder.Stop()
	p.drop()
	s.kill(p)
	s.births[p.node] = max(s.births[p.node], p.birth+1)
	s.after(nil, s.upTo(10*simSecond), func() { s.restart(p.node) })
}

// lead does the work of a process that believes it leads.
func (p *simProc) lead() {
	if p.term == nil {
		return
	}
	if len(p.batch) > 0 && (p.s.log.settled || p.s.oneIn(2)) {
		p.s.propose(p.term, Renew{p.batch})
		p.batch = nil
	}
	for _, e := range p.grantor.Duties(p.read().Mono, p.st) {
		p.s.propose(p.term, e)
	}
}

// send sends an entry to a process that may be the leader.
func (p *simProc) send(e Entry) {
	s := p.s
	var to *simProc
	for i, n := s.rng.IntN(s.nodes), 0; n < s.nodes && (to == nil || to.term == nil); n++ {
		to = s.proc((i + n) % s.nodes)
	}
	if to == nil || p.orphan {
		return
	}
	s.mail(p, to, func() {
		if r, ok := e.(Renew); ok {
			to.batch = append(to.batch, r.Renewals...)
		} else if r, ok := e.(Release); ok && !p.old && to.grantor.Keeps(to.read().Mono, to.st, r) {
			s.count("release refused")
		} else {
			s.propose(to.term, e)
		}
	})
}

// mail delivers a message never, once or twice, and in any order.
func (s *sim) mail(from, to *simProc, do func()) {
	arrive := func() {
		if !s.cut[[2]int{from.node, to.node}] && (s.noFaults || !s.oneIn(20)) {
			do()
		}
	}
	s.after(to, s.delay(), arrive)
	if !s.noFaults && s.oneIn(8) {
		s.after(to, s.delay(), arrive)
	}
}

// catchUp applies some or all of the agreed entries.
func (p *simProc) catchUp() {
	s := p.s
	if p.orphan {
		return
	}
	if p.behind > s.now && !s.log.settled {
		s.after(p, p.behind-s.now, p.catchUp)
		return
	}
	behind := int(s.log.state.Index - p.st.Index)
	if behind <= 0 {
		return
	}
	if (!s.majority(p.node) && !s.oneIn(10)) || (!s.noFaults && s.oneIn(15)) {
		s.after(p, s.delay(), p.catchUp) // cut off, or just slow
		return
	}
	if behind > len(s.log.entries) || s.oneIn(30) {
		p.install(s.log.state.Snapshot())
		s.count("snapshot taken over")
	} else {
		n := behind
		if s.oneIn(3) {
			n = 1 + s.rng.IntN(n)
			s.after(p, s.delay(), p.catchUp)
		}
		from := len(s.log.entries) - behind
		for _, data := range s.log.entries[from : from+n] {
			if _, err := p.st.Execute(p.st.Index+1, data); err != nil {
				s.failf("%s: %w", p, err)
			}
			p.checkTerm()
		}
	}
	p.applied()
}

func (p *simProc) install(snapshot []byte) {
	st, err := Restore(snapshot)
	if err != nil {
		p.s.failf("%s installs a snapshot: %w", p, err)
		return
	}
	p.st = st
	p.checkTerm()
}

// checkTerm notices whether the process leads.
func (p *simProc) checkTerm() {
	switch {
	case p.term == nil || p.st.Term < p.term.number:
	case p.st.Term > p.term.number || p.st.Leader != name(p.node):
		p.s.count("leader deposed")
		p.term, p.batch = nil, nil
		p.grantor.Deposed()
	case !p.grantor.leads:
		p.grantor.Elected(p.read().Mono, p.st)
	}
}

// applied runs after the process has applied something.
func (p *simProc) applied() {
	p.grantor.Applied(p.read().Mono, p.st)
	before, suspended := p.holder.session, p.holder.Suspended()
	p.holder.Applied(p.read(), p.st)
	p.prolong()
	if suspended && p.live() == before && before != 0 {
		p.s.count("session resumed")
	}
	if p.holder.session != before && before != 0 {
		p.s.count("registered again")
	}
	if p.holder.Expire(p.read()) {
		p.drop()
	}
	p.reconcile()
	if p.s.nodes == 1 {
		p.releasePredecessor()
	}
}

// prolong extends the session of the only node that there is.
func (p *simProc) prolong() {
	if p.s.nodes == 1 && !p.old && p.grantor.leads {
		p.holder.Prolong(p.read(), p.st)
	}
}

// releasePredecessor runs in the process that has the lock of the data directory: earlier
// processes have ended.
func (p *simProc) releasePredecessor() {
	for id, session := range p.st.Sessions {
		if session.Node == name(p.node) && id != p.holder.session && !slices.ContainsFunc(p.claims(), func(r Resume) bool { return r.From == id }) {
			p.send(Release{Node: name(p.node), Session: id, ByLock: true})
		}
	}
}

// drop closes every gate, drops everything and releases the session.
func (p *simProc) drop() {
	p.s.logf("%s drops everything", p)
	p.s.count("session ended")
	for id := range p.open {
		p.close(id)
	}
	clear(p.imports)
	clear(p.resets)
	if release, ok := p.holder.Dropped(); ok {
		p.send(release)
	}
}
