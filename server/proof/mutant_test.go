package proof

import (
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/server/admin/api"
)

// The mutants of this package; `make mutants` runs them.
func _(r *api.ProofRequest) {
	mutant.New("Q19: an old follower gives proofs").In((*Table).Prove).Never(r.Sender() == "")
}
