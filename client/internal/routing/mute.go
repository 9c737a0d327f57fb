package routing

import (
	"bytes"
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
)

// An owner is mute if it owes a reply and has given none for a fifth of RequestTimeout, although another node has answered a later
// request. Reads then go to the database at once, so only the first ones wait for a node that hangs.
//
// A busy node is not mute, because any reply counts. Nor is a node whose client is busy, or the database would get a rush on top:
//
//	1: the client lacks CPU time. 2: it blames the node, and loads rows. 3: that takes even more time.

var errMute = errors.New("the node is not replying; reads skip it until it does")

// skipsMuteOwner reports whether a read that may go to the database should skip the key's owner, because that node has stopped
// replying.
func (rt *Router) skipsMuteOwner(owner *node, key []byte) bool {
	if owner == nil {
		return false
	}
	h := &owner.health
	if !h.watched.Load() && h.replied.Load() && owner.owesFor() > rt.config.RequestTimeout/20 && !h.watched.Swap(true) {
		key := bytes.Clone(key)
		rt.nodes.start(func() { rt.watch(owner, key) })
	}
	return h.mute.Load()
}

// owesFor returns how long a read has been waiting for any reply on its connection.
func (n *node) owesFor() time.Duration {
	if n.shared.Load() == 0 {
		return 0
	}
	return n.shared.SilentFor()
}

// replies changes with each reply, also to a caller that has left.
func (n *node) replies() uint64 { return n.shared.Replies() + n.writes.Replies() + n.stores.Replies() }

// watch finds out whether an owner is mute, and ends that when one of its keys is served in any way.
func (rt *Router) watch(owner *node, key []byte) {
	h := &owner.health
	defer h.watched.Store(false)
	ctx := owner.shared.Context()
	limit := rt.config.RequestTimeout * 3 / 20
	before := owner.replies()
	isSilent := func() bool { return owner.replies() == before && owner.owesFor() > limit }
	if !nap.Outwait(ctx.Done(), limit) || !isSilent() {
		return
	}
	other := rt.other(rt.table.Load(), owner)
	if other == owner || rt.refreshMapFrom(ctx, other) != nil || !isSilent() {
		return
	}
	h.mute.Store(true)
	defer h.mute.Store(false)
	rt.awaitServed(owner, key)
}
