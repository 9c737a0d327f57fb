package pgsql

import (
	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(c *Catalog, around *scope.Scope, in client.Intents, g client.Guard, good int64) {
	mutant.New("U18: a sweep waits for writers").In(Sweep.update).Replace(skipLocked, "")
	mutant.New("U18: a sweep counts the rows that it has skipped").In(Sweep.highEnough).Replace(isRaised, "")
	mutant.New("U18: a sweep does not commit in its message").In(Sweep.update).Replace(readWrite, "BEGIN READ WRITE")
	mutant.New("H10: the prepared check locks no rows").In(Schema.GoodOf).Replace(lockRows, "")
	mutant.New("H10: the prepared check takes no advisory locks").In(Schema.GoodOf).Replace(afterLocks, " /* %s %s */")
	mutant.New("H10: the prepared check compares the first token with each row").In(Arguments).Replace(g.Token, in.Guards()[0].Token)
	mutant.New("H18c: the check of announced keys takes no advisory locks").In(Schema.CheckNow).Replace(ifLocked, " /* %s */")
	mutant.New("H10: one good row passes a check").In(Schema.Checked).Replace(good == int64(len(in.Guards())), good > 0)
	mutant.New("A21: loads stop looking for migrations").In((*Catalog).Check).Before(c.hasMigrated, func() { c.forbidden.Store(true) })
	mutant.New("A21: a load counts only the searches in pg_class").In((*Catalog).hasMigrated).
		Replace(catalogueWasRead, "SELECT WHERE pg_stat_get_xact_numscans(2662) > 0")
	mutant.New("A21: a result is cached without its check").In((*Catalog).uncache).Skip(func() { around.Uncache() })
}
