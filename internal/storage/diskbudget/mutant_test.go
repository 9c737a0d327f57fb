package diskbudget

import "github.com/leasecache/leasecache/internal/test/mutants/mutant"

// The mutants of this package; `make mutants` runs them.
func _(u Usage, b, next Budget) {
	mutant.New("D16: writes may use the space of a compaction").In(Budget.Next).Replace(next.reserve, int64(0))
	mutant.New("D16: deletes free the space of a running compaction").In(Budget.Next).Never(u.Busy && u.fitsCompaction(b.reserve))
}
