package store

import (
	"bytes"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(h *holder, found item) {
	mutant.New("S5: a holder takes any lock for its own").In((*holder).recognize).Never(!bytes.Equal(found.data, h.lock.data))
	mutant.New("S5: a release names no version").In(removal).Replace(flagsRemove, flagsDelete)
}
