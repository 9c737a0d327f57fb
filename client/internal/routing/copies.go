package routing

import (
	"time"

	"github.com/leasecache/leasecache/client/internal/claims"
	"github.com/leasecache/leasecache/protocol"
)

// askForCopy lets an item name this client as a holder at its node, if it wants a copy.
func (rt *Router) askForCopy(it *Item) {
	it.Request.Holder = 0
	it.claim = claims.Claim{}
	if it.WantsCopy {
		it.Request.Holder, it.claim = it.route.node.holder.Ask(rt.config.Namespace.Hash(it.Key))
	}
}

// copyRejected reports whether the read has reached an older node, after a downgrade or because it was forwarded.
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
