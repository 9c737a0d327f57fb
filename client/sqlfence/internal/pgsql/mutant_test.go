package pgsql

import (
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(c *Catalog, around *scope.Scope) {
	mutant.New("U18: a sweep waits for writers").In(Sweep.update).Replace(skipLocked, "")
	mutant.New("U18: a sweep counts the rows that it has skipped").In(Sweep.highEnough).Replace(isRaised, "")
	mutant.New("U18: a sweep does not commit in its message").In(Sweep.update).Replace(readWrite, "BEGIN READ WRITE")
	mutant.New("A21: loads stop looking for migrations").In((*Catalog).Check).Before(c.hasMigrated, func() { c.forbidden.Store(true) })
	mutant.New("A21: a load counts only the searches in pg_class").In((*Catalog).hasMigrated).
		Replace(catalogueWasRead, "SELECT WHERE pg_stat_get_xact_numscans(2662) > 0")
	mutant.New("A21: a result is cached without its check").In((*Catalog).uncache).Skip(func() { around.Uncache() })
}
