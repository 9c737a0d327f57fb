package connector

import (
	"context"

	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package sqlcache.
func _(ctx context.Context, c, held *Conn, q *query, k *Connector, b *Batch, all *returnedSessions, other *returnedSession,
	s *statement, r *WatchedRows, effects sqldeps.Effects, err error, bypass Bypass) {
	mutant.New("Q33: open rows owe nothing").In((*WatchedRows).readAhead).Skip(r.liftDebt).Args("-test.run=Q33_")
	mutant.New("Q33: Close lifts the debt of a lock").In((*WatchedRows).readAhead).Never(grantsLock(r.effects, r.found)).Args("-test.run=Q33_")
	mutant.New("Q34: Eventual covers more than rows").In((*Conn).record).Always(effects&^sqldeps.LocksRows == sqldeps.WritesRows).Args("-test.run=Q34_")
	mutant.New("Q34: Eventual covers a failed commit").In((*Conn).settle).Never(c.eventual && err != nil).Args("-test.run=Q34_")
	mutant.New("Q24: a lock needs no barrier").In((*Conn).ran).Skip(c.gotLock).Args("-test.run=Q24_")
	mutant.New("Q26: any wrapper is transparent").In((*query).examine).Never(held.Opaque).Args("-test.run=Q26_")
	mutant.New("Q20: a write returns without a barrier").In((*Conn).settle).Never(c.pending&sqldeps.WritesRows != 0).Args("-test.run=Q20_Every")
	mutant.New("Q20: a commit returns without a barrier").In((*Conn).ended).Skip(func() { c.await(ctx, c.settle(err)) }).Args("-test.run=Q20_Every")
	mutant.New("Q20: a function only reads").In((*Conn).effectsWith).Never(s.MayCall()).Args("-test.run=Q20_Every")
	mutant.New("Q20: the barrier of a query comes before its commit").In((*query).pass).Always(effects == 0 && !s.Controls).Args("-test.run=Q20_Barrier")
	mutant.New("Q22: a connector uses the cache after a late barrier").In((*query).examine).Never(k.barriers.IsBehind()).Args("-test.run=Q20_Every")
	mutant.New("Q23: a transaction uses the cache").In((*query).examine).Never(held.state != sqldeps.Idle).Args("-test.run=Q23_")
	mutant.New("Q23: SET leaves the session as it was").In((*Conn).settle).Never(c.pending&sqldeps.ChangesSession != 0).Args("-test.run=Q23_")
	mutant.New("Q40: an open batch owes nothing").In((*Batch).BeforeResult).Never(!b.isOwed).Args("-test.run=Q40_")
	mutant.New("Q40: an unwrapped connection has not written").In((*Conn).Finish).Never(c.unwrapped).Args("-test.run=Q40_")
	mutant.New("Q41: the shared session outlives a SET").In((*Conn).Return).Never(c.reading.wasAltered).Args("-test.run=Q41_")
	mutant.New("Q41: the shared session ignores the other connections").In((*returnedSessions).add).
		Never(other.session.keyScope != all.newest.session.keyScope).Args("-test.run=Q41_")
	mutant.New("Q41: a pool with hooks shares a session").In((*Conn).Return).Never(c.Hooked).Args("-test.run=Q41_")
	mutant.New("Q42: a load takes any connection").In((*query).acquireForLoad).
		Never(c.currentSession(ctx, q.statement.kind.payoff, q.key).keyScope != q.session.keyScope).Args("-test.run=Q42_")
	mutant.New("Q46: a claim of the bare pool needs no barrier").In((*Conn).AfterBypass).
		Never(grantsLock(effects, !bypass.FoundNothing)).Args("-test.run=Q46_")
	mutant.New("Q46: a lock of the bare pool owes nothing").In((*Conn).AfterBypass).Skip(c.gotLock).Args("-test.run=Q46_")
	mutant.New("Q46: a late claim owes nothing").In((*Conn).AfterBypass).
		Never(!bypass.FoundNothing || !s.Single).Args("-test.run=Q46_")
	mutant.New("Q45: an update returns without a barrier").In((*Connector).AwaitUpdate).
		Always(isEventual(ctx)).Args("-test.run=Q45_")
}
