package fencing

import (
	"slices"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(j, sweep *job, n neighbour, id uint32) {
	mutant.New("U18: a skipped shard is reported").In((*Raiser).sweep).After(j.raised, func() {
		for skipped := range j.tokens {
			j.raised = append(j.raised, skipped)
		}
	})
	mutant.New("U18: a reader fills after any sweep").In((*Raiser).Raise).Always(slices.Contains(sweep.raised, id))
	mutant.New("U18: a failed fence is reported").In((*Raiser).fenceSingly).Always(j.err == nil)
	mutant.New("U18: a sweep rejects the writers of the new owner").In((*Raiser).sweep).Replace(n.epoch.Base(), n.epoch.Base()+1)
}
