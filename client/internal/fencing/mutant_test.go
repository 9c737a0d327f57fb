package fencing

import (
	"slices"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(j, sweep *job, n neighbour, id uint32) {
	mutant.New("U18: a skipped shard is reported").In((*Fences).sweep).After(j.raised, func() {
		for skipped := range j.tokens {
			j.raised = append(j.raised, skipped)
		}
	})
	mutant.New("U18: a reader fills after any sweep").In((*Fences).raise).Always(slices.Contains(sweep.raised, id))
	mutant.New("U18: a failed fence is reported").In((*Fences).fenceSingly).Always(j.err == nil)
	mutant.New("U18: a sweep rejects the writers of the new owner").In((*Fences).sweep).Replace(n.epoch.Base(), n.epoch.Base()+1)
}

// The mutants of the sign.
func _(f *Fences, h *history, p *probe, known *confirmation) {
	mutant.New("H19: the timer does not probe").In((*Fences).runTimer).Skip(f.probeIfDue).Args("-test.run=ProbesFollow")
	mutant.New("H19: a read after a pause does not wait for its probe").In((*Fences).beginProbe).Skip(p.awaited)
	mutant.New("H19: a late answer replaces a newer one").In((*Fences).runProbe).Never(p.began.Before(h.answered))
	mutant.New("H19: copies outlive their sign").In((*Fences).takeSign).Skip(f.config.Router.VoidCopies)
	mutant.New("H19: a confirmation holds for any sign").In((*Fences).confirmation).Always(known.sign == f.history.sign.Load())
}
