package mysql

import "github.com/leasecache/leasecache/internal/test/mutants/mutant"

// The mutants of this package; `make mutants` runs them.
func _(d *decoder, r reach, rest []token, rows []map[string]string, key foreignKey) {
	mutant.New("L19: each server is taken to log cascades").In((*schemaReader).logsCascades).Always(len(rows) == 1 && rows[0]["value"] == "OFF")
	mutant.New("L19: SET NULL changes no child").In(cascadeSearch.addParents).Never(key.has("DELETE SET"))
	mutant.New("L22: no DDL concerns a followed table").In((*decoder).statement).Never(d.concernedBy(r))
	mutant.New("L22: the query of a new table writes nothing").In(reachOfDDL).Never(hasQuery(rest))
}
