package client

import (
	"context"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package cache.
func _(p *readPath, out *outcome, r *reader, l *sharedLoad, loads []*sharedLoad, m *aftermath, due removals, mayHaveFailed, aHasOutwaited, bHasOutwaited bool,
	k *missedKey, in Intents, w leasedLoad, writer *attempt, lending *lendingContext, key, value any, c *call, err error, around *scope.Loader) {
	mutant.New("A24: a load outlives its caller").In((*readPath).loadInBackground).Replace(l.owner.ctx, context.WithoutCancel(l.owner.ctx)).
		In((*sharedReads).leave).Never(r == l.owner)
	mutant.New("A24: an abandoned loader reads with a context that serves another request").In((*call).loadInCaller).Never(loads[0].owner.abandonsLoader)
	mutant.New("A24: a low-level load inside an abandoned one is kept").In((*call).load).Replace(around.MayBeAbandoned, false)
	mutant.New("A26: the first reader to wake gets the lease").In((*sharedReads).advance).Never(k.leftToHeir(r))
	mutant.New("A26: only deadlines choose the heir").In((*succession).outlasts).Never(aHasOutwaited != bHasOutwaited)
	mutant.New("A26: an heir is chosen before the last load is finished").In((*sharedLoad).isEnding).Replace(l.ending, false)
	mutant.New("A25: a deadline counts only when its timer has fired").In((*reader).hasEnded).Replace(base.ContextErr(r.ctx), r.ctx.Err())
	mutant.New("U19: an early invalidation is not repeated").In((*aftermath).take).Skip(func() { due = m.tooEarly })
	mutant.New("U19: the keys of an inner update are not repeated").In((*writePath).write).Never(in.attempt.outer != nil)
	mutant.New("U20: a row of a failed transaction stays").In((*aftermath).take).Always(!mayHaveFailed)
	mutant.New("U20: a failed write drops the values of a fence's loaders").In((*aftermath).take).Never(w.loader.HasOwnSnapshot())
	mutant.New("U21: a function fills the key that it has announced").In((*readPath).loadOnce).Replace(writer.isAnnounced(p.writes, l.owner.key), false)
	mutant.New("U21: a function fills a value whose generation it has announced").In((*call).record).
		Replace(attemptOf(c.ctx).isAnnounced(c.path.writes, r.key), false)
	mutant.New("U23: a failed flush is not remembered").In((*writePath).rememberAfter).Always(isRejected(err))
	mutant.New("U22: a loader fills what it has read in the transaction").In((*readPath).loadOnce).Never(lending.hasLent.Load())
	mutant.New("U22: any value of the context costs the fill").In((*lendingContext).Value).Always(!isSame(value, lending.given.Value(key)))
	mutant.New("V6: a value that was waited for is not checked").In((*call).take).Never(out.filled)
}
