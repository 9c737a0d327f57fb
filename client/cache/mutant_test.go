package cache

import (
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(s *settings) {
	mutant.New("Q8: a value of an earlier loader is served").In((*settings).lacksMarkers).Never(s.marked)
	mutant.New("Q8: the markers of a part count as those of the value").In((*settings).setFingerprint).Never(s.marked)
}
