package lease

// restart restarts the owner, after a clean stop or a crash. Messages on the network stay there.
func (s *sim) restart() {
	s.saw("restart")
	epoch := s.table.Epoch() + 1 + uint32(s.rng.IntN(2))
	var history History
	if s.one(2) {
		history = s.table.History()
		s.table.Advance(s.now)
		if s.table.Quiet(s.now) {
			s.keeper = simKeeper{}
		}
		s.table.Close(Unavailable)
		if len(s.readers) > 0 {
			s.fail("%d readers got no answer when the owner stopped", len(s.readers))
		}
		if p := s.table.Stats().Parked; p != 0 {
			s.fail("a closed table has %d parked readers", p)
		}
	}
	s.readers = nil
	start := Start{}
	if s.keeper.noted || s.keeper.doubtBelow != 0 {
		s.keeper.doubtBelow = FirstToken(epoch)
		s.keeper.noted = false
		start.DoubtBelow = s.keeper.doubtBelow
		s.saw("restart in doubt")
	}
	if s.keeper.bound != 0 {
		start.ClosedUntil = s.now + s.keeper.bound
		s.saw("restart closed")
	}
	s.say("restart, epoch %d, in doubt below %s, closed until %d", epoch, show(start.DoubtBelow), start.ClosedUntil)
	for _, k := range s.keys {
		k.staleUntil = 0
	}
	s.open(epoch, start)
	if history.Sign == 0 {
		s.keepFences()
		return
	}
	s.saw("history kept")
	s.table.KeepHistory(s.now, history)
}

// cleared reports to the keeper, now or later, that a fence ended the shard's doubt.
func (s *sim) cleared(t Token) {
	s.saw("shard doubt ended")
	s.later("the keeper records the fence at "+show(t), func() {
		if t >= s.keeper.doubtBelow {
			s.keeper.doubtBelow = 0
		}
	})
}

func (s *sim) raise(epoch uint32) {
	s.saw("raise")
	s.say("epoch %d", epoch)
	s.table.Raise(s.clock(), epoch)
}

// foreignFence puts the fence row above every token, as a former cluster may have left it.
// Writers fail until a client reports it.
func (s *sim) foreignFence() {
	t := FirstToken(s.table.Epoch()+1) + 5
	s.raiseFence(t)
	s.keepFences()
	s.say("the fence row is at %s", show(s.fence))
	s.send("lf "+show(s.fence), s.report(s.fence))
}
