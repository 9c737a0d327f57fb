package client

import (
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package cache.
func _(out *outcome, r *reader, l *sharedLoad, loads []*sharedLoad) {
	mutant.New("A24: a load for a tenant outlives its caller").In((*sharedReads).newContext).Always(!l.owner.endsLoad).
		In((*sharedReads).leave).Never(r.endsLoad)
	mutant.New("A24: an abandoned loader reads with a context that serves another request").In((*call).loadInCaller).Never(loads[0].owner.endsLoad)
	mutant.New("A25: a deadline counts only when its timer has fired").In((*reader).hasEnded).Replace(base.ContextErr(r.ctx), r.ctx.Err())
	mutant.New("V6: a value that was waited for is not checked").In((*call).take).Never(out.filled)
}
