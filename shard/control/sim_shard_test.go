package control

import (
	"maps"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// simShard is an open shard of a process, in place of its lease table.
type simShard struct {
	epoch   shard.Epoch
	session shard.Session
	seq     uint64
	noted   shard.Note
	notes   uint64 // earlier notes do not count
	doubt   uint64
	closed  Mono // until then
	intents map[*simIntent]bool

	transfer uint64 // the one in progress
	shut     bool   // the gate is closed, for the transfer or for Quiet
	shutAt   Mono
}

// simImport is the complete handover of a transfer.
type simImport struct {
	epoch   shard.Epoch // of the plan
	intents map[*simIntent]bool
	left    time.Duration // rest of the closure
}

type simTransfer struct {
	shard shard.ID
	id    uint64
}

// simIntent is a writer that may still commit.
type simIntent struct {
	shard   shard.ID
	token   uint64
	bounded bool
}

// serves returns the shard if a request for it would be served now.
func (p *simProc) serves(id shard.ID) *simShard {
	sh := p.open[id]
	if sh == nil || sh.shut || sh.session != p.live() {
		return nil
	}
	return sh
}

func (p *simProc) close(id shard.ID) {
	p.s.logf("%s closes shard %d", p, id)
	delete(p.open, id)
}

// reconcile does with each shard what the newest State requires.
func (p *simProc) reconcile() {
	p.holder.Expire(p.read())
	if p.holder.Suspended() {
		return // nothing is served or dropped
	}
	s, mine := p.s, p.live()
	clear(p.resets)
	for i := range p.st.Shards {
		id, rec := shard.ID(i), &p.st.Shards[i]
		p.assume(id, mine)
		at := shard.Epoch(0)
		if sh := p.open[id]; sh != nil {
			at = sh.epoch
		}
		switch p.st.Next(id, mine, at, func(transfer uint64) bool { return p.imports[simTransfer{id, transfer}] != nil }) {
		case Close:
			p.close(id)
		case OpenCold:
			s.count("opened cold")
			p.openShard(id, nil)
		case OpenMoved:
			s.count("opened moved")
			p.openShard(id, p.imports[simTransfer{id, rec.Via}])
		case RaiseEpoch:
			s.count("epoch raised")
			sh := p.open[id]
			sh.epoch, sh.seq, sh.shut = rec.Epoch, 0, false
		case GiveUp:
			s.count("handover missing")
			delete(p.open, id)
			p.resets[id] = true
		case Keep:
		}
		if sh := p.open[id]; sh != nil {
			if rec.Notes > sh.notes {
				sh.noted = rec.Noted
			}
			if rec.Transfer.ID != 0 && rec.Transfer.ID != sh.transfer {
				sh.transfer = rec.Transfer.ID
				s.after(p, s.delay(), func() { p.move(id, sh, rec.Transfer) })
			}
		}
	}
	for key, im := range p.imports {
		if rec := &p.st.Shards[key.shard]; rec.Epoch > im.epoch && rec.Via != key.id {
			delete(p.imports, key)
		}
	}
}

func (p *simProc) openShard(id shard.ID, im *simImport) {
	start := p.st.Start(id)
	sh := &simShard{
		epoch: start.Epoch, session: p.holder.session, noted: start.Noted, doubt: start.DoubtBelow,
		closed: p.read().Mono + Mono(start.Closed), intents: make(map[*simIntent]bool),
	}
	if im != nil {
		sh.intents = maps.Clone(im.intents)
		sh.closed = p.read().Mono + Mono(p.st.Settings.stretch(im.left))
		if len(sh.intents) > 0 {
			p.s.count("moved with an intent")
		}
	}
	if start.Closed > 0 {
		p.s.count("opened closed")
	}
	p.open[id] = sh
	p.s.logf("%s opens shard %d: %+v", p, id, start)
}

// move hands a shard over, with its gate closed.
func (p *simProc) move(id shard.ID, sh *simShard, t Transfer) {
	s := p.s
	if p.open[id] != sh || p.serves(id) == nil || p.st.Shards[id].Transfer != t || p.st.Shards[id].Epoch != sh.epoch {
		return
	}
	s.logf("%s shuts shard %d for transfer %d", p, id, t.ID)
	now := p.read().Mono
	sh.shut, sh.shutAt = true, now
	im := &simImport{epoch: sh.epoch, intents: maps.Clone(sh.intents), left: time.Duration(max(0, sh.closed-now))}
	moved := Moved{Shard: id, Transfer: t.ID, Epoch: sh.epoch, From: sh.session, To: t.To}
	for _, to := range s.procs {
		if to.holder.session != t.To || to.orphan != p.orphan {
			continue
		}
		s.mail(p, to, func() {
			if to.live() != t.To {
				return
			}
			if rec := &to.st.Shards[id]; rec.Epoch > im.epoch && rec.Via != t.ID {
				return // the handover is out of date
			}
			to.imports[simTransfer{id, t.ID}] = im
			if !s.noFaults && s.oneIn(20) { // the receiver loses it
				s.after(to, s.delay(), func() { delete(to.imports, simTransfer{id, t.ID}) })
			}
			s.mail(to, p, func() { p.proposeMove(moved) })
		})
	}
}

// work plays requests to the open shards of a process.
func (p *simProc) work() {
	s, now := p.s, p.read().Mono
	for i := range p.st.Shards {
		id := shard.ID(i)
		sh := p.open[id]
		if sh == nil {
			continue
		}
		if sh.shut && now > sh.shutAt+Mono(simSecond) && s.oneIn(4) {
			if t := p.st.Shards[id].Transfer.ID; t != 0 {
				p.send(Cancel{Shard: id, Transfer: t, Epoch: sh.epoch, From: sh.session})
			} else {
				sh.shut = false // it was for Quiet; see there
			}
		}
		if p.serves(id) == nil {
			continue
		}
		s.count("served")
		switch n := s.rng.IntN(60); {
		case n < 6 && (!s.fewIntents || s.oneIn(15)):
			p.begin(id, sh)
		case n < 8 && sh.doubt > 0 && (s.fences || s.oneIn(20)):
			p.fence(id, sh)
		case n == 8 && !s.log.settled && len(sh.intents) == 0 && sh.doubt == 0 && now >= sh.closed && sh.noted != (shard.Note{}):
			sh.shut, sh.shutAt = true, now-Mono(simSecond/2)
			sh.noted, sh.notes = shard.Note{}, p.st.Shards[id].Notes
			p.send(Quiet{Session: sh.session, Items: []QuietShard{{id, sh.epoch, sh.notes}}})
		case n == 9 && s.oneIn(5):
			p.send(Raise{Session: sh.session, Shard: id, From: sh.epoch, AtLeast: sh.epoch + shard.Epoch(s.rng.IntN(5))})
		case n == 10 && s.oneIn(10):
			p.send(Reset{Session: sh.session, Items: []ShardEpoch{{id, sh.epoch}}, Doubt: s.oneIn(2)})
		default:
			p.token(id, sh)
		}
	}
}

// token issues a token of the shard. Tokens only grow, over all owners.
func (p *simProc) token(id shard.ID, sh *simShard) uint64 {
	sh.seq++
	token := sh.epoch.Token(sh.seq)
	if token <= p.s.newest[id] {
		p.s.failf("%s gives token %x in shard %d after %x", p, token, id, p.s.newest[id])
	}
	p.s.newest[id] = token
	return token
}

// begin is an lw: it begins an intent if its kind is noted; otherwise it requests the note.
func (p *simProc) begin(id shard.ID, sh *simShard) {
	s := p.s
	want := shard.Note{Fenced: true}
	length := time.Duration(s.upTo(5 * simSecond))
	if s.oneIn(2) {
		want = shard.Note{Bounded: wholeMillis(length)}
	}
	if (want.Fenced && !sh.noted.Fenced) || want.Bounded > sh.noted.Bounded {
		p.send(Note{Session: sh.session, Items: []NotedShard{{id, sh.epoch, want}}})
		return
	}
	s.count("intent")
	w := &simIntent{shard: id, token: p.token(id, sh), bounded: !want.Fenced}
	sh.intents[w] = true
	s.writers = append(s.writers, w)
	s.logf("%s begins intent %x in shard %d, bounded: %v", p, w.token, id, w.bounded)
	ends := s.delay()
	if s.oneIn(3) {
		ends = s.upTo(25 * simSecond) // it stalls
	}
	if w.bounded { // by the slowest clock there is
		ends = min(ends, int64(length)*11/10)
	}
	s.after(nil, ends, func() { s.endIntent(w) })
}

// endIntent ends the intent of a writer whose outcome is known.
func (s *sim) endIntent(w *simIntent) {
	held := false
	for _, p := range s.procs {
		if sh := p.open[w.shard]; sh != nil {
			held = held || sh.intents[w]
			delete(sh.intents, w)
		}
	}
	if !held {
		s.count("intent of an owner that is gone")
	}
	s.remove(func(x *simIntent) bool { return x == w })
}

func (s *sim) remove(gone func(*simIntent) bool) {
	left := s.writers[:0]
	for _, w := range s.writers {
		if !gone(w) {
			left = append(left, w)
		}
	}
	s.writers = left
}

// fence plays a recoverer: it fences the source with a token of the shard, and reports it.
func (p *simProc) fence(id shard.ID, sh *simShard) {
	s := p.s
	token := p.token(id, sh)
	s.remove(func(w *simIntent) bool { return w.shard == id && !w.bounded && w.token < token })
	if token >= sh.doubt {
		s.count("doubt fenced")
		sh.doubt = 0
	}
	p.send(Fenced{[]FencedShard{{id, token}}})
}
