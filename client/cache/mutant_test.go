package cache

import (
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(s *settings, flags uint32) {
	mutant.New("a missing row ignores its version and statement").In((*settings).acceptsMissing).
		Replace(flags == reserved.FlagMissing, flags&reserved.FlagMissing != 0).Args("-test.run=Statement|Missing")
	mutant.New("Q8: a value of an earlier loader is served").In((*settings).lacksMarkers).Never(s.marked)
	mutant.New("Q8: the markers of a part count as those of the value").In((*settings).setFingerprints).Never(s.marked)
}
