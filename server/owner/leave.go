package owner

import (
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// Leave closes the gate of a shard for a planned move, and returns the handover for the next
// owner. It returns false, and does nothing, if the shard is not open at that epoch.
//
// From then on the shard rejects all commands, until the agreed log has the result of the move:
// Close, if another node owns the shard; Raise, if the move was cancelled. Both calls follow from
// the newest state, so that neither a lost reply nor a late log entry can open the shard:
//
//	1 Leave: no command is between its check and its effect, and no other can pass.
//	2 The receiver has the complete handover; "moved" is proposed, and the reply is lost.
//	3 If the gate were opened again now, this node would acknowledge the invalidation of a
//	  writer. 4 "moved" is agreed on: the receiver serves the shard, and does not know about
//	  that invalidation.
//
// Nothing is dropped, so a cancelled move costs no value. Parked readers are rejected because the
// shard is not served here, and a node that forwarded them asks again.
func (w *Owner) Leave(id shard.ID, epoch shard.Epoch) (lease.Handover, bool) {
	now := w.clock()
	s := &w.shards[id]
	b := s.bucket
	b.mu.Lock()
	defer b.mu.Unlock()
	if now >= b.mu.until || !s.open || uint32(epoch) != s.tokens.Epoch() {
		return lease.Handover{}, false
	}
	s.open, s.moving = false, true
	w.updateVouching(s)
	h := s.table.HandOver(now)
	if c := s.store.copy; c != nil {
		c.finish(&h)
	}
	s.table.Close(lease.NotOwner)
	return h, true
}
