package routing

import (
	"time"

	"github.com/leasecache/leasecache/client/internal/claims"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// askForCopy lets an item name this client as a holder at its node, if it wants a copy.
func (rt *Router) askForCopy(it *Item) {
	it.Request.Holder = 0
	it.claim = claims.Claim{}
	if it.WantsCopy {
		it.Request.Holder, it.claim = it.route.node.holder.Ask(rt.config.Namespace.Hash(it.Key))
	}
}

// copyRejected reports whether the read has reached an older node, after a downgrade or behind a load balancer.
func (it *Item) copyRejected() bool {
	return it.WantsCopy && it.Err == nil && it.Reply.Code == protocol.CodeClientError && protocol.RejectsHolder(it.Reply.Text)
}

// Claim returns the right to keep a copy of the item's hit, or the zero Claim.
func (it *Item) Claim() claims.Claim {
	if it.Err != nil {
		return claims.Claim{}
	}
	return it.claim.Granted(it.Sent, time.Duration(it.Reply.NearMillis)*time.Millisecond)
}

// VoidCopies voids the claims of all reads that were sent so far.
func (rt *Router) VoidCopies() { rt.claims.VoidAll() }

// slowHoldersFor is how long writes ask for no early reply, after a holder has missed the time that a node waits for one.
// Over a slow network, each such write would otherwise wait for the whole lease, and not for the holder's round trip.
const slowHoldersFor = 10 * time.Second

func (rt *Router) wantsEarlyReplies(limit time.Duration) bool {
	since := rt.slowHolders.Load()
	return since == nil || time.Since(*since) >= slowHoldersFor || limit < 4*shard.NearWait
}

// noteEarlyReply takes a write whose copies were not over at its reply.
func (rt *Router) noteEarlyReply(it *Item) {
	if it.Request.Verb != protocol.VerbLP && time.Since(it.Sent) >= shard.PromptReply {
		rt.slowHolders.Store(new(time.Now()))
	}
}
