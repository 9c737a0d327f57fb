package barrier

import (
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package sqlcache.
func _(q *Queue, m *track.Message, server string) {
	mutant.New("Q24: a connector ignores the client's other connectors").In((*Queue).IsBehind).
		Never(q.unconfirmed.since(q.follower.LongestLag())).Args("-test.run=Q24_")
	mutant.New("Q25: a barrier counts on any server").In(sendTo).Never(m.Server != server).Args("-test.run=Q25_")
}
