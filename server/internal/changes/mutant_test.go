package changes

import (
	"time"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package owner.
func _(l *list, position uint64, now time.Duration) {
	mutant.New("Q28: a list has no gaps").In((*list).has).Always(l.end-position <= maxChanges)
	mutant.New("Q27: a lease follows a change at once").In((*Lists).Read).Always(now >= l.settled)
}
