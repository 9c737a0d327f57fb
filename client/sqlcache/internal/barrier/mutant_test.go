package barrier

import (
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(q *Queue, before *Barrier, m *track.Message, server string) {
	mutant.New("Q24: a connector ignores the client's other connectors").In((*Queue).IsBehind).
		Never(q.hooks.Unconfirmed.Since(q.follower.LongestLag()))
	mutant.New("Q25: a barrier counts on any server").In(sendTo).Never(m.Server != server)
	mutant.New("Q31: a barrier finishes before an earlier one").In((*Queue).run).Never(before != nil)
	mutant.New("Q31: a barrier passes after an earlier one has failed").In((*Queue).run).Skip(before.failure)
	mutant.New("Q33: the debt of open rows ends with a failed barrier").In((*Queue).settleOpenRows).Skip(q.owe)
}
