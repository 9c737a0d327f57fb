package lease

import (
	"slices"
	"strconv"
)

// simReader is one read on the server. It gets one answer, or is cancelled.
type simReader struct {
	s      *sim
	k      *simKey
	q      Read
	life   int
	parked bool
	done   bool
}

func (r *simReader) Park() Reader {
	if r.q.Wait == 0 || r.q.Peek || r.parked {
		r.s.fail("a reader that does not wait is parked")
	}
	r.parked = true
	r.s.readers = append(r.s.readers, r)
	return r
}

// unlist removes a parked reader from the list.
func (s *sim) unlist(r *simReader) {
	if i := slices.Index(s.readers, r); i >= 0 {
		s.readers = slices.Delete(s.readers, i, i+1)
	}
}

func (s *sim) disconnect(r *simReader) {
	s.say("a reader of %s disconnects", r.k.name)
	if !s.table.Cancel(s.clock(), []byte(r.k.name), r) {
		s.fail("a waiting reader of %s is unknown", r.k.name)
	}
	r.done = true
	s.unlist(r)
}

// read starts a read with random flags.
func (s *sim) read(k *simKey) {
	q := Read{StaleOK: s.one(4), Peek: s.one(15), CanFence: !s.one(3), Sign: s.signOfReader(), MayChange: !s.one(5)}
	if s.one(2) {
		q.LeaseFor = s.length(8)
	}
	if s.one(2) {
		q.Wait = s.length(8)
	}
	if s.one(3) {
		q.RefreshBelow = s.length(8)
	}
	s.send("lg "+k.name+" Y"+strconv.FormatUint(q.Sign, 10), func() { s.lease(&simReader{s: s, k: k, q: q, life: s.life}) })
}

func (r *simReader) Answer(a *Answer) {
	s, k := r.s, r.k
	if r.done || r.life != s.life {
		s.fail("a reader of %s gets a second answer, or one after it disconnected", k.name)
	}
	r.done = true
	if r.parked {
		s.unlist(r)
	}
	s.say("  %s: kind %d %s for %d, won %v stale %v doubt %v", k.name, a.Kind, show(a.Token), a.For, a.Won, a.Stale, a.Doubt)
	switch a.Kind {
	case Hit:
		r.hit(a)
	case Granted:
		if r.parked {
			s.saw("lease after waiting")
		}
		if a.Doubt && !r.q.CanFence {
			s.fail("a doubt lease for a reader that cannot fence")
		}
	case Busy, UseSource:
		if a.Kind == Busy && a.For <= 0 {
			s.fail("wait for %d", a.For)
		}
		if a.Refused != 0 {
			s.saw("sign refused " + string(a.Refused))
		}
		if a.Quarantined && a.For <= 0 {
			s.fail("quarantined for %d", a.For)
		}
	}
	if a.Kind == Granted || a.Won {
		if r.q.Peek {
			s.fail("a peek got a lease")
		}
		if a.For <= 0 || (a.Doubt && a.For < minDoubtLease) {
			s.fail("a lease for %d", a.For)
		}
		s.fresh(a.Token)
		token, doubt, canFence := a.Token, a.Doubt, r.q.CanFence
		s.send("LE "+show(token)+" arrives", func() { s.load(k, token, doubt, canFence) })
	}
}

func (r *simReader) hit(a *Answer) {
	s, k := r.s, r.k
	r.checkHistory(&a.Item)
	if a.Stale != (a.Item.StaleUntil != 0) {
		s.fail("a stale hit of %s is not marked, or a fresh one is", k.name)
	}
	if !a.Stale {
		if r.parked {
			s.saw("hit after waiting")
		}
		s.hit(k, &a.Item, "lg")
		if a.Won && a.Item.Expires-s.now > r.q.RefreshBelow+second {
			s.fail("%s is refreshed too early", k.name)
		}
	} else {
		s.saw("stale hit")
		if !r.q.StaleOK {
			s.fail("a stale copy of %s for a reader that does not accept it", k.name)
		}
		// A slightly old clock may show a copy that has just expired.
		if k.staleUntil <= s.now-second/5 {
			s.fail("a stale copy of %s until %d, shown at %d", k.name, k.staleUntil, s.now)
		}
	}
	if a.Won {
		s.saw("won a refresh")
	}
}

// hit checks a value that a client got as fresh.
func (s *sim) hit(k *simKey, it *Item, how string) {
	s.saw("hit")
	if v := versionOf(it); v < k.floor || v > k.version {
		s.fail("%s %s returns version %d, not at least %d", how, k.name, v, k.floor)
	}
}

// load runs the loader of a reader with a lease: it reads after the grant, and in doubt only
// after the database has confirmed its fence.
func (s *sim) load(k *simKey, t Token, doubt, canFence bool) {
	switch {
	case s.one(12):
		s.say("the holder of %s dies", show(t))
		return
	case s.one(12):
		s.send("la "+k.name+" "+show(t), func() {
			if !s.table.GiveBack(s.clock(), 0, []byte(k.name), t) {
				s.endUnknown(k, t)
			}
		})
		return
	}
	if doubt {
		s.saw("doubt lease")
	}
	if !doubt || s.one(5) { // a fill without a fence has no D, and is rejected in doubt
		if canFence && s.one(20) {
			s.send("lf "+show(s.fence), s.report(s.fence))
		}
		s.later("source read for "+show(t), func() { s.fill(k, t, k.version, false) })
		return
	}
	s.later("fence at "+show(t), func() {
		if s.one(10) {
			s.say("the outcome of the fence at %s is unknown", show(t))
			if s.one(2) {
				s.raiseFence(t)
			}
			return
		}
		s.raiseFence(t)
		if s.one(3) {
			s.send("lf "+show(t), s.report(t))
		}
		s.later("source read for "+show(t), func() { s.fill(k, t, k.version, true) })
	})
}

// fill sends the loaded value.
func (s *sim) fill(k *simKey, t Token, version int, fenced bool) {
	value := strconv.Itoa(version)
	expires := s.expiry()
	refuse := s.one(30)
	if s.one(5) {
		s.send("le "+k.name+" "+show(t), func() {
			if _, ok := s.table.Extend(s.clock(), []byte(k.name), t, s.length(10)); ok {
				s.saw("lease extended")
			}
		})
	}
	s.send("ls "+k.name+" "+show(t)+" "+value, func() {
		e := s.table.find([]byte(k.name))
		late := e != nil && e.lease.token == t && e.lease.deadline < s.now
		doubt := e != nil && e.lease.token == t && e.lease.doubt
		item := Item{Value: []byte(value), Expires: expires}
		if k.tag != "" {
			item.Tags = AppendTag(nil, []byte(k.tag))
		}
		s.store.refuse = refuse
		reason, cleared, err := s.table.Fill(s.clock(), 0, []byte(k.name), t, item, fenced)
		s.store.refuse = false
		if cleared {
			s.cleared(t)
		}
		s.say("  %s %s: %q", k.name, show(t), byte(reason))
		if e := s.table.find([]byte(k.name)); e != nil && slices.ContainsFunc(e.intents, func(in intent) bool { return in.ofTag }) {
			s.saw("key joined a tag intent")
		}
		if reason != Stored {
			return
		}
		k.staleUntil = 0
		if err != nil {
			return
		}
		if late {
			s.saw("late fill stored")
		}
		if doubt {
			s.saw("doubt lease filled")
			if !fenced {
				s.fail("doubt lease %s was filled without a fence", show(t))
			}
		}
	})
}

// report returns the work of the owner for an lf.
func (s *sim) report(t Token) func() {
	return func() {
		if t > s.table.Last() {
			s.raise(t.Epoch() + 1)
		}
		if s.table.Fence(s.clock(), t) {
			s.cleared(t)
		}
	}
}

// expiry returns an expiry time, sometimes one that has passed.
func (s *sim) expiry() int64 {
	switch s.rng.IntN(6) {
	case 0:
		return 0
	case 1:
		return s.now - s.rng.Int64N(2)
	}
	return s.now + s.length(20)
}
