package postgres

import (
	"bytes"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(m *markers, d *decoder, oid uint32, logged bool, value, last []byte) {
	mutant.New("Q6: a change of an unknown table is ignored").In((*decoder).mark).Replace(d.markersOf(oid), d.markersOf(7))
	mutant.New("Q13: only the old value of a column has a marker").In((*decoder).mark).Always(bytes.Equal(value, last))
	mutant.New("Q13: a value that the log lacks is ignored").In((*decoder).mark).Never(!logged)
	mutant.New("Q13: a change is decoded with a catalog that no heartbeat has brought").In((*decoder).markersOf).Never(m.since > d.number)
}
