package pgsql

import "github.com/leasecache/leasecache/internal/test/mutants/mutant"

// The mutants of this package; `make mutants` runs them.
func _(state string) {
	mutant.New("U18: a sweep waits for writers").In(Sweep.update).Replace(skipLocked, "")
	mutant.New("U18: a sweep counts the rows that it has skipped").In(Sweep.highEnough).Replace(isRaised, "")
	mutant.New("U18: a sweep does not commit in its message").In(Sweep.update).Replace(readWrite, "BEGIN READ WRITE")
	mutant.New("A21: a load ignores a migration").In((*Catalog).Check).Never(state == invalidText)
}
