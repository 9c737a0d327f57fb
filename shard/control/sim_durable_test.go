package control

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// A third of the runs declare durable keys. Each shard then has one value, a number that only grows; 0 is a lost value.
// In half of those runs the processes have journals, and in the others they are of 0.15.0.

// simValues stands for the durable store of a process, in one shard.
type simValues struct {
	id, value uint64
	synced    uint64 // a crash leaves this value or a later one
	role      shard.Role
	served    shard.Epoch
	loaded    bool
	confirmed map[uint64]uint64 // by replica: the value that it has
	lastBatch uint64            // a lane keeps the order
}

// simShown is the newest value that a reply has shown.
type simShown struct {
	value, incarnation uint64
	epoch, lostAt      shard.Epoch // lostAt: the last epoch that began after an owner without a backup
}

func (v simShown) mayBeLost(st *State) bool {
	return v.lostAt > v.epoch || v.incarnation != st.Incarnation
}

const maxSimShards = 6

func (v *simValues) relabel(id uint64) {
	if v.loaded = false; v.id != id {
		v.id, v.value, v.synced = id, 0, 0
	}
}

func (v *simValues) receivers() []shard.Receiver {
	return slices.DeleteFunc([]shard.Receiver{v.role.Backup, v.role.Next}, func(r shard.Receiver) bool { return r.ID == 0 })
}

func (v *simValues) reached(replica uint64) bool {
	value, ok := v.confirmed[replica]
	return ok && value == v.value
}

func (v *simValues) settled() bool {
	return !slices.ContainsFunc(v.receivers(), func(r shard.Receiver) bool { return !v.reached(r.ID) })
}

func (p *simProc) assume(id shard.ID, mine shard.Session) {
	v, role := &p.values[id], p.st.Role(id, mine)
	if mine == 0 || slices.ContainsFunc(p.claims(), func(r Resume) bool { return p.st.Role(id, r.From).Values != 0 }) {
		v.role = shard.Role{}
		return
	}
	if role.Owns || v.id <= role.Index || v.loaded {
		v.relabel(cmp.Or(role.Values, role.Index))
	}
	if role.Owns && !v.role.Owns {
		v.confirmed = map[uint64]uint64{role.Backup.ID: v.value} // a backup that a tenure begins with lacks nothing
	}
	v.role, v.served = role, max(v.served, role.Epoch)
}

// tendBackups is the work of the agent, the links and the clients.
func (p *simProc) tendBackups() {
	s, mine := p.s, p.live()
	if mine == 0 || !s.declares {
		return
	}
	if !p.st.HasDurable() {
		if s.oneIn(50) {
			p.send(Declare{1, shard.Prefixes{"cart:"}})
		}
		return
	}
	for _, resume := range p.claims() {
		resume.To = mine
		p.send(resume)
	}
	for id := range shard.ID(len(p.st.Shards)) {
		if v := &p.values[id]; v.role.Owns {
			p.useValue(id, v)
			p.sendValue(id, v)
		}
	}
	candidates := p.st.Candidates(mine)
	for i := range candidates {
		candidates[i].Silent = !s.log.settled && s.oneIn(20)
	}
	begin, finish := p.st.BackupSteps(mine, candidates)
	if len(begin) > 0 {
		p.send(Fill{mine, begin})
	}
	if finish = slices.DeleteFunc(finish, func(f FillShard) bool { return !p.values[f.Shard].reached(f.Next) }); len(finish) > 0 {
		p.send(Filled{mine, finish})
	}
}

func (p *simProc) useValue(id shard.ID, v *simValues) {
	s, shown := p.s, &p.s.shown[id]
	if p.serves(id) == nil {
		return
	}
	if v.value < shown.value && !(v.value == 0 && shown.mayBeLost(p.st)) {
		s.failf("P12: %s has the value %d in shard %d, after %+v was shown", p, v.value, id, *shown)
	}
	if v.value != 0 && v.settled() {
		shown.value, shown.epoch, shown.incarnation = v.value, v.role.Epoch, p.st.Incarnation
		v.synced = v.value
	}
	if s.oneIn(10) {
		p.changeValue(v)
	}
}

func (p *simProc) changeValue(v *simValues) {
	p.s.order++
	v.value = p.s.order
}

func (p *simProc) sendValue(id shard.ID, v *simValues) {
	s := p.s
	s.order++
	batch, value, epoch, confirmed := s.order, v.value, v.role.Epoch, v.confirmed
	for _, r := range v.receivers() {
		i := slices.IndexFunc(s.procs, func(q *simProc) bool { return q.holder.session == r.Session && q.orphan == p.orphan })
		if i < 0 || v.reached(r.ID) {
			continue
		}
		to := s.procs[i]
		s.mail(p, to, func() {
			w := &to.values[id]
			if to.live() != r.Session || w.role.Owns || epoch <= w.served || r.ID < w.id || batch < w.lastBatch {
				return
			}
			w.relabel(r.ID)
			w.value, w.synced, w.lastBatch = value, value, batch
			s.mail(to, p, func() { confirmed[r.ID] = max(confirmed[r.ID], value) })
		})
	}
}

// proposeMove waits until the receiver is the backup, and has the last change.
func (p *simProc) proposeMove(m Moved) {
	switch v := &p.values[m.Shard]; {
	case !p.st.HasDurable(), p.st.IsOffline(m.Shard), v.role.Backup.Session == m.To && v.settled():
		v.synced = v.value
		p.send(m)
	case p.st.Shards[m.Shard].Epoch == m.Epoch:
		p.s.after(p, simSecond/20, func() { p.proposeMove(m) })
	}
}

// restartWarm hands the values to the next process, which may not be able to read them all.
func (s *sim) restartWarm(p *simProc) {
	resume := Resume{From: p.live(), Loaded: s.rng.Uint64N(2 * maxSimShards)}
	for id := range shard.ID(len(p.st.Shards)) {
		if p.serves(id) != nil {
			p.changeValue(&p.values[id]) // it is never sent
		}
	}
	s.kill(p)
	next := s.start(p.node)
	if s.journals {
		return
	}
	next.resumes = resume
	for id, v := range p.values[:min(resume.Loaded, maxSimShards)] {
		next.values[id] = simValues{id: v.id, value: v.value, loaded: true}
	}
}

// claims returns the entries by which a process takes over former sessions.
func (p *simProc) claims() (claims []Resume) {
	for _, id := range slices.Sorted(maps.Keys(p.st.Sessions)) {
		switch s := p.st.Sessions[id]; {
		case id == p.resumes.From:
			claims = append(claims, p.resumes)
		case p.journal != 0 && s.Journal() == p.journal && s.Life != p.life:
			claims = append(claims, Resume{From: id, Loaded: maxSimShards})
		}
	}
	return claims
}

// loadJournal gives a process the journal of the last one of its node, unless that still runs or the disk is lost.
func (s *sim) loadJournal(p *simProc) {
	last := s.writesJournal[name(p.node)]
	s.writesJournal[name(p.node)] = p
	p.journal, p.holder.Patience = JournalID(p.life), time.Hour
	if last != nil && last.dead && !last.orphan && last.birth == p.birth && !s.oneIn(10) {
		p.journal = last.journal
		for id, v := range last.values {
			value := []uint64{v.value, v.synced}[s.rng.IntN(2)]
			p.values[id] = simValues{id: v.id, value: value, synced: value, loaded: true}
		}
	}
	p.holder.NameJournal(p.journal)
}

// failPower kills some or all processes at once, for up to three times the time after which their shards go offline.
func (s *sim) failPower() {
	all := s.oneIn(3)
	s.log.calm = true
	for node := range s.nodes {
		if p := s.proc(node); p != nil && (all || s.oneIn(2)) {
			s.kill(p)
			s.after(nil, s.upTo(3*int64(OfflineWait)), func() { s.restart(node) })
		}
	}
}

// checkJournals follows an entry that has emptied a shard. No journal that may return has had its values, unless an
// operator has given them up.
func (s *sim) checkJournals(e Entry, id shard.ID, before *State) {
	if s.shown[id].mayBeLost(s.log.state) {
		return
	}
	was := before.Shards[id]
	copies := before.Offline[id]
	for _, r := range []Replica{{was.Values, was.Session}, was.Backup} {
		if on := before.Sessions[r.On]; r.On != 0 && !before.IsOffline(id) {
			copies = append(copies, Copy{r.ID, on.Node, on.Journal()})
		}
	}
	for _, c := range copies {
		if !s.log.state.isGone(c) && s.writesJournal[c.Node].journal == c.Journal {
			s.failf("P12: %T has emptied shard %d, whose values are in %+v", e, id, c)
		}
	}
}

// noteLosses follows an entry, and finds the shards for which P12 allows a loss.
func (s *sim) noteLosses(e Entry, before *State) {
	resume, _ := e.(Resume)
	st := s.log.state
	for id := range shard.ID(len(before.Shards)) {
		was, now := before.Shards[id], &st.Shards[id]
		isEmptied := was.Values != 0 && now.Values == st.Index && !st.IsOffline(id)
		if s.journals && isEmptied {
			s.checkJournals(e, id, before)
			s.shown[id].lostAt = now.Epoch
		}
		switch {
		case st.IsOffline(id):
			s.count("offline")
		case before.IsOffline(id) && isEmptied:
			s.count("offline values given up")
		case before.IsOffline(id):
			s.count("offline values returned")
		case was.Values == 0, was.Session == now.Session:
		case s.log.state.live(was.Session):
			s.count("moved to the backup")
		case uint64(id) < resume.Loaded:
			s.count("values resumed")
		case was.Backup.ID != 0:
			s.count("backup took over")
		case !s.journals:
			s.shown[id].lostAt = now.Epoch
		}
	}
}
