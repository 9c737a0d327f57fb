package sqldeps

import (
	"database/sql"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of the derivation; `make mutants` runs them with the tests of package sqlcache.
func _(r *relation, p prepared, s *Statement, used *words, found sql.NullString, t token, i int, w *words, castsToTime, isText bool) {
	mutant.New("Q2: a table need not be followed").In((*Statement).add).Always(r.published).
		Args("-test.run=Q2_/installed")
	mutant.New("Q2: row security is ignored").In((*Statement).add).Never(r.policies).
		Args("-test.run=Q2_/installed")
	mutant.New("Q2: a partition has a marker of its own").In((*Statement).add).Replace(Marker(r.root), Marker([]byte(r.name))).
		Args("-test.run=Q6_/installed")
	mutant.New("Q2: a statement may write").In(Derive).Never(p.writes).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: the words of a view do not count").In((*Statement).add).Replace(used.add(r.view), used.add("SELECT")).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: any function is believed").In(checkWords).Never(found.Valid).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: a literal may read the clock").In((*words).add).Never(readsClock(t.text)).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: a name behind a dot is a column").In((*words).add).Skip(append(w.Dotted, t.text)).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: an argument may read the clock").In((*Statement).CheckArguments).Never(s.mayBeTime[i]).
		Args("-test.run=Q3_")
	mutant.New("Q3: a text is never cast to a time").In(Derive).Replace(castsToTime || !isText, !isText).
		Args("-test.run=Q3_")
}
