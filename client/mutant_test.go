package client

import (
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/protocol"
)

// The mutants of this package; `make mutants` runs them with the tests of package cache.
func _(it *routing.Item, out *outcome) {
	mutant.New("V2: an identity counts in any cluster").In(setResult).Replace(it.On.Cluster.Load().ID, "")
	mutant.New("V3: a stale value has an identity").In((*Client).readParts).
		Replace(protocol.Request{Verb: protocol.VerbLG, Peek: true, Echo: protocol.Echo{Flags: flagsPart}},
			protocol.Request{Verb: protocol.VerbLG, Peek: true, StaleOK: true, Echo: protocol.Echo{Flags: flagsPart}})
	mutant.New("V6: a value that was waited for is not checked").In((*call).take).Never(out.filled)
}
