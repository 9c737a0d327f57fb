package command

import (
	"time"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/forward"
)

// The mutants of this package; `make mutants` runs them with the tests of package server.
func _(e *executor, echo *protocol.Echo, all *forward.AllShards, a *lease.Answer, n *Node, left time.Duration) {
	mutant.New("K5: the replies behind a silent write do not wait").In((*executor).endRequest).Never(e.owner.Holds())
	mutant.New("Q18: the announcement is absent while a copy lasts").In((*executor).leaseGet).Skip(func() { e.owner.HoldForCopies(e.reader.hash) })
	mutant.New("K13: an early reply has no time").In((*Node).passHold).Skip(echo.HoldMillis)
	mutant.New("K13: a quiet request leaves the wait to its writer").In((*Node).passHold).Never(echo.Quiet)
	mutant.New("K13: a prompt reply omits the rest of the lease").In((*heldReply).afterCopies).Replace(millisOf(left), uint16(0))
	mutant.New("K13: a quiet request gets a prompt reply").In((*Node).passHoldSoon).Never(echo.Quiet)
	mutant.New("K7: a holder's copy outlives its value").In(copyLife).Replace(left/5*4, 2*left).Args("-test.run=K7_")
	mutant.New("K7: a holder's lease ignores the wall clock").In((*Node).vouch).Always(n.mayGrantNear()).Args("-test.run=K7_")
	mutant.New("K13: lp forgets the copies of other nodes").In((*Node).appendDoneForAll).Skip(all.HoldMillis)
	mutant.New("V1: the identity is a number that a client may choose").In(appendAnswer).Replace(uint64(a.Item.Version), a.Item.Shown())
}

func _(c *clientConn, w *waits, r forward.Removal, deadline time.Time, now, called, sent int64) {
	mutant.New("R20: a wait for memory does not count").In((*clientConn).AwaitsMemory).Skip(c.waits.forMemory).Args("-test.run=R20_")
	mutant.New("R20: a wait behind another request does not count").In((*waits).beginBatch).Never(w.paused).Args("-test.run=R20_.*AMove")
	mutant.New("R20: a connection stays late").In((*clientConn).Feed).Skip(c.waits.caughtUp).Args("-test.run=R20_")
	mutant.New("R21: a shard is flushed after its crash").In((*Node).repeatInShards).Replace(r.Age, int64(0)).Args("-test.run=R21")
	mutant.New("R21: a call that seems early spares a new shard").In((*Node).repeatDelete).Replace(sent+(now-called), sent).Args("-test.run=R21")
	mutant.New("R22: an age counts from the arrival of its call").In((*Node).callTime).Always(deadline.IsZero()).Args("-test.run=R22")
}

func _(e *executor, req *protocol.Request) {
	mutant.New("H19: any user changes the history").In((*executor).mayChangeHistory).Always(e.auth.rightsOn(req.Key)&access.Fence != 0).Args("-test.run=H19")
	mutant.New("H19: a forwarded read changes the history for any user").In((*executor).forwardToOwner).Skip(req.KeepsHistory).Args("-test.run=H19")
	mutant.New("H19: the keys of a list have no sign").In((*executor).getKey).Replace(req.Sign, uint64(0)).Args("-test.run=H19")
}
