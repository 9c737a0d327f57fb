package consensus_test

import (
	"testing"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of the simulated host, each with the faults that reveal it; `make mutants` runs
// them. They prove that the simulation detects such bugs.
func _(t *testing.T, seed uint64, dir string, b bug) {
	mutant.New("a host serves past its session's end").
		Args("-faults=cut off,late,stalled,healed").
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugForever))
	mutant.New("a session counts from the apply, not from the send").
		Args("-faults=cut off,late,stalled,healed").
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugFromApply))
	mutant.New("a host uses a TTL of its own").
		Args("-faults=cut off,late,stalled,healed").
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugOwnTTL))
	mutant.New("an intent does not wait for its note").
		Args("-faults=killed,zombie,stopped,stepped,healed").
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugNoNote))
	mutant.New("a host forgets the doubt").
		Args("-faults=killed,zombie,healed"). // a clean stop leaves no doubt
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugNoDoubt))
	mutant.New("a host opens a shard that has to stay closed").
		Args("-faults=killed,zombie,healed", "-bounded=8s"). // the write must outlast the change of owner
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugNoClosure))
	mutant.New("a host serves a shard again that it has handed over").
		Args("-faults=drained").
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugOpensAgain))
	mutant.New("a handover leaves intents out").
		Args("-faults=drained").
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugNoIntents))
	mutant.New("clocks drift more than is allowed").
		Args("-faults=cut off,late,stalled,healed").
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugDrift))
	mutant.New("the monotonic clock is stepped as the wall clock is").
		Args("-faults=stepped,cut off,healed").
		In(simulate).Replace(newSim(t, seed, dir, b), newSim(t, seed, dir, bugOneClock))
}
