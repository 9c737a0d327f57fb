package local

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them with the tests of package cache.
func _(ctx context.Context, m *Memory, c *Copy, began time.Time) {
	mutant.New("Q17: a copy needs no announcement").In((*Memory).holds).Never(c.hasQueries)
	mutant.New("K23: a copy outlives its cluster's fence").In((*Memory).Confirms).Always(m.config.Admit(ctx, began))
}
