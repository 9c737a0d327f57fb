package deps

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/claims"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/protocol"
)

// The mutants of this package; `make mutants` runs them with the tests of package cache.
func _(ctx context.Context, b *batch, c *Check, it *routing.Item, now *Part, hits []*Hit, i int, known bool, id Identity, d parts.Digest) {
	mutant.New("V1: a part with a new identity is not fetched").In((*batch).complete).Never(now.Identity != b.seen[i].identity)
	mutant.New("V2: an identity counts in any cluster").In((*Checker).setResult).Replace(it.On.Cluster.Load().ID, "")
	mutant.New("V3: a stale value has an identity").In((*Checker).readParts).
		Replace(protocol.Request{Verb: protocol.VerbLG, Peek: true, Echo: protocol.Echo{Flags: flagsPart}},
			protocol.Request{Verb: protocol.VerbLG, Peek: true, StaleOK: true, Echo: protocol.Echo{Flags: flagsPart}})
	mutant.New("V4: an absent part counts as unchanged").In((*batch).judge).
		Replace(now.Want != WantAnnouncement && now.Err == nil, now.Want != WantAnnouncement)
	mutant.New("V5: the parts of the last list stand for those of a new one").In((*Check).Judge).Always(c.guess.stored == string(hits[0].list()))
	mutant.New("V8: a part counts in any format").In((*Checker).judgeFormat).Always(!known)
	mutant.New("V9: any later fill is the anchor").In(Identity.isAnchoredBy).Replace(d == id.anchor(), d.IsAnchor())
	mutant.New("V13: a side load may use a replica").In((*Recorder).ReadAnchors).Skip(func() { scope.Of(ctx).Loader().AllowsReplica = false })
	mutant.New("Q17: a copy of the announcement outlasts its claim").In((*Checker).copy).Always(now.claim.Holds(claims.At(time.Now())))
	mutant.New("K11: a copy has no claims on its parts").In((*batch).addClaim).Never(b.wantsCopies)
}
