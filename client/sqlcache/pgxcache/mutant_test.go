package pgxcache

import "github.com/leasecache/leasecache/internal/test/mutants/mutant"

// The mutants of this package; `make mutants` runs them with the tests of package sqlcache.
func _(p *physical, k *call, t *tx, text string) {
	mutant.New("Q40: a prepared name is taken for its text").In((*call).resolve).Never(text != k.text).Args("-test.run=Q40_")
	mutant.New("Q40: the text of COMMIT has no effects").In((*tx).Commit).Never(t.commitQuery != "").Args("-test.run=Q40_")
	mutant.New("Q42: the bare pool changes no session").In((*physical).released).Skip(p.rules.ForgetSession).Args("-test.run=Q42_")
	mutant.New("Q46: a hit ignores a SET of the bare pool").In((*physical).released).Skip(p.offerSession).Args("-test.run=Q46_")
}
