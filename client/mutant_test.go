package client

import (
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package cache.
func _(out *outcome) {
	mutant.New("V6: a value that was waited for is not checked").In((*call).take).Never(out.filled)
}
