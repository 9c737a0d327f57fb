package compound

import (
	"time"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package cache.
func _(c *check, r *Read, now *hook.Part, hits []*hook.Hit, i int) {
	mutant.New("V1: a part with a new identity is not fetched").In((*check).complete).Never(now.Identity != c.seen[i].identity)
	mutant.New("V4: an absent part counts as unchanged").In((*check).judge).Always(now.Err == nil)
	mutant.New("V5: the parts of the last list stand for those of a new one").In((*Read).CheckParts).Always(r.guess.stored == string(listOf(hits[0])))
	mutant.New("Q17: a copy of the announcement outlasts its grant").In((*Checker).keepCopy).
		Replace(*now, hook.Part{Key: now.Key, Data: now.Data, CopyEnd: now.CopyEnd.Add(time.Hour)})
}
