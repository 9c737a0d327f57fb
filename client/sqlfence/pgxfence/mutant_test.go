package pgxfence

import (
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package, which the torture catches; `make mutants` runs them.
func _(closeGroup func() []load) {
	mutant.New("A17: a load joins a group after the question for the position").In((*Fence).tripToReplica).
		Skip(func() { _ = closeGroup() }).Args("-only=shared trips")
	mutant.New("A21: a query takes its snapshot before its locks").In((*Fence).tripToPrimary).
		Replace(beginQuery, "BEGIN ISOLATION LEVEL REPEATABLE READ").
		In((*Fence).tripToReplica).Replace(true, false).Args("-only=shared trips")
	mutant.New("A22: the loads of a trip share a transaction").In((*sending).sendPart).
		Replace(nextTransaction, "SELECT").Args("-only=shared trips")
}
