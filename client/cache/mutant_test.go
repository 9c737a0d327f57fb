package cache

import (
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(check *partCheck, now *hook.Peek, g guess, stored []byte, i int, s *settings) {
	mutant.New("Q8: a value of an earlier loader is served").In((*settings).lacksMarkers).Never(s.marked)
	mutant.New("Q8: the markers of a part count as those of the value").In((*settings).setFingerprint).Never(s.marked)
	mutant.New("V1: a part with a new identity is not fetched").In((*partChecker).complete).Never(now.Identity != check.seen[i].identity)
	mutant.New("V4: an absent part counts as unchanged").In((*partCheck).verdict).Always(check.Peeks[i].Hit)
	mutant.New("V5: the parts of the last list stand for those of a new one").In((*partChecker).checkOne).
		Before(g.list.stored != string(stored), func() {
			if g.check != nil && g.check.Done {
				g.list.stored = string(stored)
			}
		})
}
