package lease

// simDatabase has what a failover changes.
type simDatabase struct {
	sign    uint64 // of its history
	raised  Token  // the fence, if no failover had lost one
	durable Token  // no failover loses a fence up to this one
}

// raiseFence raises the database's fence row.
func (s *sim) raiseFence(t Token) {
	s.fence = max(s.fence, t)
	s.db.raised = max(s.db.raised, t)
}

// keepFences ends the time in which a failover may lose the fences so far. The rule does not cover a lost fence of which the shard
// knows nothing.
func (s *sim) keepFences() {
	s.fence = s.db.raised
	s.db.durable = s.db.raised
}

// failOver begins another history, in which any row may differ from what was read. The promise begins with a shard's first sign.
func (s *sim) failOver() {
	if s.table.History().Sign == 0 {
		return
	}
	s.db.sign++
	s.saw("failover")
	for _, k := range s.keys {
		k.version++
		k.since[s.db.sign] = k.version
	}
	if s.fence > s.db.durable && s.one(2) {
		s.fence = s.db.durable
		s.saw("fence lost")
	}
	s.say("failover to the history %d, with the fence at %s", s.db.sign, show(s.fence))
}

// signOfReader returns the sign that a reader knows. Some have none, and some have not noticed a failover yet.
func (s *sim) signOfReader() uint64 {
	switch {
	case !s.failsOver || s.one(8):
		return 0
	case s.one(5):
		return 1 + s.rng.Uint64N(s.db.sign)
	}
	return s.db.sign
}

// lease runs an lg, and checks what it does to the history.
func (s *sim) lease(r *simReader) {
	before, values := s.table.History(), s.plainValues()
	isNew := s.table.Lease(s.clock(), 0, []byte(r.k.name), r.q, r)
	if changed := before.Sign != 0 && s.table.History().Sign != before.Sign; changed != isNew || changed && !r.q.MayChange {
		s.fail("the history went from %d to %d; new %v, may change %v", before.Sign, s.table.History().Sign, isNew, r.q.MayChange)
	}
	if !isNew {
		return
	}
	s.saw("new history")
	if s.table.History().Unfenced {
		s.saw("new history needs a fence")
	}
	if after := s.plainValues(); after != values {
		s.fail("a new history has left %d of %d values for plain commands", after, values)
	}
}

// plainValues counts the values that a get would see.
func (s *sim) plainValues() (n int) {
	if !s.failsOver {
		return 0
	}
	s.table.Advance(s.now)
	for _, k := range s.keys {
		if _, ok := s.table.Get(s.now, 0, []byte(k.name)); ok {
			n++
		}
	}
	return n
}

// checkHistory checks a fresh or stale value that a reader has got.
func (r *simReader) checkHistory(it *Item) {
	if r.q.Sign > 1 {
		r.s.saw("hit after a failover")
	}
	if v, least := versionOf(it), r.k.since[r.q.Sign]; v < least {
		r.s.fail("lg %s in the history %d returns version %d, not at least %d", r.k.name, r.q.Sign, v, least)
	}
}
