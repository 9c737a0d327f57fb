package consensus

import (
	"slices"
	"time"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// The mutants that only a simulation of whole nodes can show, with the faults that it takes;
// `make mutants` runs them. The rules of shard/control have mutants of their own. Some do no
// harm here, because another rule guards the same promise: DESIGN.md names them, and they
// are planted together.
func _(a *agent, m *move, j shardTask, now control.Reading) {
	mutant.New("a node does not wait for sessions that others granted").
		With("a new leader does not wait").
		Args("-faults=cut off,healed")
	mutant.New("a node ends a session in spite of a newer renewal").
		With("R5: a session ends in spite of a newer renewal").
		Args("-faults=lagging,lagging leader,healed")
	mutant.New("a move is agreed on before all has arrived, and the receiver opens the shard").
		With("R6: a shard is served without its transfer").
		Args("-faults=drained").
		In((*agent).handleReply).
		After(func() { m.enter(sending, now.Mono) }, func() { m.enter(delivered, now.Mono) })
	mutant.New("a shard is opened again at an epoch that is spent").
		Args("-faults=no memory,killed,healed").
		In((*agent).do).
		Skip(a.usedEpochs[j.id]).
		Before(a.usedEpochs[j.id], func() { a.recheck = true })
}

// The mutants of the quick restart.
func _(a *agent, s control.Session, here, there string) {
	mutant.New("R28: the lock of a copy proves the end of a process").Args("-faults=zombie,healed").In(signLock).Always(there == here)
	mutant.New("R28: a process ends any session of its node").Args("-faults=zombie,healed").
		In((*agent).endPredecessors).Always(slices.Contains(a.endedLives, s.Life))
	mutant.New("R28: a process does not wait for the copies of its predecessor").Args("-test.run=^TestSchedule_R28").
		In((*agent).endPredecessors).Never(time.Since(a.n.locked) < shard.NearWait)
}

func _(v string) {
	mutant.New("L11: an old release gets a session").Args("-test.run=^TestSchedule_L11").In((*Node).register).Always(v == "")
}

func _(a *agent, st *control.State, id shard.Session) {
	mutant.New("D15: an old State ends the withholding").Args("-test.run=^TestSchedule_D15").
		In((*agent).nextWithholding).Never(st.Index < a.withheld.index)
	mutant.New("D15: a damaged journal claims its session").Args("-test.run=^TestSchedule_D15").
		In((*agent).nextWithholding).Never(a.n.loadedShards(st, id) > 0)
	mutant.New("D15: a damaged journal claims its offline copies").Args("-test.run=^TestSchedule_D15").
		In((*agent).nextWithholding).Never(st.WaitsFor(a.n.id.Node, a.n.recovery.Journal.ID))
}
