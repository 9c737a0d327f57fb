package connector

import (
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package sqlcache.
func _(c *conn, q *query, t *tx, k *connector, s *statement, effects sqldeps.Effects) {
	mutant.New("Q20: a write returns without a barrier").In((*conn).settle).Never(c.pending&sqldeps.WritesRows != 0).Args("-test.run=Q20_Every")
	mutant.New("Q20: a commit returns without a barrier").In((*tx).ended).Skip(func() { t.conn.settle(t.ctx) }).Args("-test.run=Q20_Every")
	mutant.New("Q20: a function only reads").In((*conn).effectsOf).Never(s.MayCall()).Args("-test.run=Q20_Every")
	mutant.New("Q20: the barrier of a query comes before its commit").In((*query).passed).Always(effects == 0).Args("-test.run=Q20_Barrier")
	mutant.New("Q22: a connector uses the cache after a late barrier").In((*query).key).Never(k.barriers.isBehind()).Args("-test.run=Q20_Every")
	mutant.New("Q23: a transaction uses the cache").In((*query).run).Never(q.conn.state != sqldeps.Idle).Args("-test.run=Q23_")
	mutant.New("Q23: SET leaves the session as it was").In((*conn).settle).Never(c.pending&sqldeps.ChangesSession != 0).Args("-test.run=Q23_")
}
