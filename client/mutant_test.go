package client

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/internal/copywait"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/protocol"
)

// The mutants of this package; `make mutants` runs them with the tests of package cache.
func _(ctx context.Context, end time.Time, it *item, rep conn.Reply, out *outcome, r *protocol.Request, on *conn.Conn) {
	mutant.New("K15: the write begins while a copy lasts").In((*Client).doWrites).Replace(copywait.Until(ctx, end), copywait.Until(ctx, time.Time{}))
	mutant.New("K15: a wait that is cut short counts").In((*Client).doWrites).Never(time.Now().Before(it.copiesEnd))
	mutant.New("K16: an early reply holds back the writes behind it").In((*Client).doWrites).Skip(r.Verb.MayReplyEarly())
	mutant.New("K14: a release that an older node rejects is lost").In((*Client).orphanOf).Never(rejectedOptionalFlag(on, &rep))
	mutant.New("V2: an identity counts in any cluster").In(setResult).Replace(it.on.Cluster.Load().ID, "")
	mutant.New("V3: a stale value has an identity").In((*Client).readParts).
		Replace(protocol.Request{Verb: protocol.VerbLG, Peek: true, Echo: protocol.Echo{Flags: flagsPart}},
			protocol.Request{Verb: protocol.VerbLG, Peek: true, StaleOK: true, Echo: protocol.Echo{Flags: flagsPart}})
	mutant.New("V6: a value that was waited for is not checked").In((*call).take).Never(out.filled)
}
