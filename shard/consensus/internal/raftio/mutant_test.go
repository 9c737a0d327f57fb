package raftio

import "github.com/leasecache/leasecache/internal/test/mutants/mutant"

// The mutants of this package; `make mutants` runs them.
func _(past bool, err error) {
	mutant.New("a node returns to an older snapshot that arrives late").
		In((*guardedSnaps).Open).
		Never(err == nil && past)
}
