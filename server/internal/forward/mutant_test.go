package forward

import "github.com/leasecache/leasecache/internal/test/mutants/mutant"

// The mutants of this package; `make mutants` runs them with the tests of package server.
func _(basic []byte) {
	mutant.New("K14: an older owner gets flush_all for lp with H").In((*AllShards).addOlderRelease).Never(basic != nil)
	mutant.New("K14: a request with H fails at an older owner").In((*forwardedRequest).handleReply).Never(basic != nil)
}
