package sqldeps

import (
	"maps"
	"strings"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of the derivation; `make mutants` runs them with the tests of package sqlcache.
func _(r *relation, p prepared, s *Statement, used *words, m meaning, t token, i int, w *words) {
	mutant.New("Q2: a table need not be followed").In((*Statement).add).Always(r.published).
		Args("-test.run=Q2_/installed")
	mutant.New("Q2: row security is ignored").In((*Statement).add).Never(r.policies).
		Args("-test.run=Q2_/installed")
	mutant.New("Q2: a partition has a marker of its own").In((*Statement).add).Replace(Marker(r.root), Marker([]byte(r.name))).
		Args("-test.run=Q6_Differential/installed")
	mutant.New("Q2: a statement may write").In(derive).Never(p.writes).
		Args("-test.run=Q2_/installed")
	mutant.New("Q9: a temporary table may hide a followed one").In(sameTables).Never(r.named).
		Args("-test.run=Q9_TablesThat")
	mutant.New("Q9: a partition may come and go").In(sameTables).Never(r.children >= 0).
		Args("-test.run=Q9_TablesThat")
	mutant.New("Q3: the words of a view do not count").In((*Statement).add).Replace(used.add(r.view), used.add("SELECT")).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: any function is believed").In(derive).Never(m.unsafeCall.Valid).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: a literal may read the clock").In((*words).add).Never(readsClock(t.text)).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: a name behind a dot is a column").In((*words).add).Skip(append(w.Dotted, t.text)).
		Args("-test.run=Q2_/installed")
	mutant.New("Q3: an argument may read the clock").In((*Statement).CheckArguments).Never(s.mayBeTime[i]).
		Args("-test.run=Q3_")
	mutant.New("Q3: a text is never cast to a time").In(derive).Never(m.castsToTime).
		Args("-test.run=Q3_")
}

// The mutants of the markers of rows.
func _(s *Search, nd *node, sc *scan, c *Column, r *planReader, m meaning, from field, o operand, prep *prepared, st *Statement,
	kind, set, spelling string, n int, array, numbers bool, values []string) {
	mutant.New("Q10: a plan lacks the partitions that NULL does not select").In(explain).
		Replace("SAVEPOINT planning; "+set, "SAVEPOINT planning; "+set+"SET LOCAL enable_partition_pruning = on").Args("-test.run=Q10_/installed")
	mutant.New("Q10: the result of a subquery is taken for a parameter").In((*conditionParser).parameter).
		Replace(n-shift, n%shift).Args("-test.run=Q10_/installed")
	mutant.New("Q10: a probe reads only the first branch of a UNION").In((*narrowing).obstacle).Never(from.scan.merged).
		Args("-test.run=Q10_/installed")
	mutant.New("Q10: an alias may rename columns").In((*planReader).findScans).Never(r.renamesColumns(nd.Alias)).
		Args("-test.run=Q10_/installed")
	mutant.New("Q10: a view has the present names of its partitions' columns").In((*planReader).findScans).Never(sc.related).
		Args("-test.run=Q10_/installed")
	mutant.New("Q12: a plan shows all casts").In(readPlan).Replace(m.hidesCasts, false).
		Args("-test.run=Q10_/installed")
	mutant.New("Q11: a probe runs before the markers of its rows are read").In((*Search).Next).Replace(maps.Clone(s.values), s.values).
		Args("-test.run=Q11_Probes")
	mutant.New("Q11: a probe that has stopped early counts").In(queryValues).Never(n > maxProbed).
		Args("-test.run=Q11_Limits")
	mutant.New("Q11: a substitute that needs a query gets no marker").In((*Search).Done).Always(len(s.unspelled) == 0).
		Args("-test.run=Q11_TooMany")
	mutant.New("Q12: any cast keeps a value").In((*conditionParser).operand).Replace(kind == o.kind && array == o.array, array || kind != "").
		Args("-test.run=Q10_/installed")
	mutant.New("Q12: a text is taken for the number that the log has").In((*Search).plainValues).Never(numbers != (spelling == integers)).
		Args("-test.run=Q10_/installed")
	mutant.New("Q12: the text of an array is taken for one element").In((*Search).plainValues).Never(array != strings.HasSuffix(s.types[n-1], "[]")).
		Args("-test.run=Q10_/installed")
	mutant.New("Q12: a collation is ignored").In(derive).Replace(m.looseName || m.looseValue, false).
		Args("-test.run=Q10_/installed")
	mutant.New("Q12: all encodings agree").In((*Statement).spellsAsTheLog).Always(st.utf8).
		Args("-test.run=Q12_")
	mutant.New("Q13: a column has markers without its old values").In((*Column).Marked).Always(c.Logged).
		Args("-test.run=Q10_/installed")
	mutant.New("Q10: an optional argument is always given").In((*Search).selection).Always(given(values)).
		Args("-test.run=Q10_/installed")
	mutant.New("Q10: the condition of an outer join is reversed").In(needsBothSides).Always(nd.JoinType == "Inner").Args("-test.run=Q10_JoinOrder")
	mutant.New("Q14: the plans of any version are believed").In(readPlan).Never(prep.version > NewestTested).
		Args("-test.run=Q14_")
}
