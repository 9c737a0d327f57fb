package command

import (
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// repeatedOrigin stands in the events of removals that a node has repeated.
var repeatedOrigin = forward.EncodeOrigin(forward.Origin{Via: "a node that repeats a failed request"})

// executeRemovals returns the reply to the removals that a node repeats. No client waits for them, so they need not wait for near copies.
func (n *Node) executeRemovals(now int64, removals []forward.Removal) (reply []byte) {
	by := &owner.Caller{Owner: n.Owner, By: repeatedOrigin}
	for _, r := range removals {
		reply = append(reply, n.executeRemoval(by, now, r)...)
	}
	return reply
}

// executeRemoval spares the shards that have lost their values anyway, as those of a crashed node have.
func (n *Node) executeRemoval(by *owner.Caller, now int64, r forward.Removal) (done route.Shards) {
	count, sent := n.Forwarder.Shards, now-r.Age
	done = route.NewShards(count)
	if r.Target == forward.Key {
		r.Shards = route.NewShards(count)
		r.Shards.Add(shard.Of(r.Name, count))
	}
	var needed []shard.ID
	for id := range r.Shards.All() {
		if uint32(id) >= count {
			break
		}
		switch served, emptied := by.EmptiedAfter(now, sent, id); {
		case emptied:
			done.Add(id)
		case served:
			needed = append(needed, id)
		}
	}
	if len(needed) == 0 {
		return done
	}
	switch r.Target {
	case forward.Key:
		if by.RepeatDelete(now, sent, shard.Hash(r.Name), r.Name) == nil {
			done.Add(needed[0])
		}
	case forward.Tag:
		_, _ = by.BumpTag(now, r.Name, done.Add) // the caller sees which shards are missing
	case forward.Prefix:
		prefix := string(r.Name)
		root := n.Users.Table().NarrowestGrant(prefix)
		by.RecordForAll(now, lease.EventFlushed, r.Name)
		if omitted, ok := n.flushLog.Allow(time.Unix(0, now)); ok {
			n.Log.Warn("flushing shards that have missed a flush, or too many invalidations, while they could not be reached", "shards", len(needed), "prefix", prefix, omitted)
		}
		for _, id := range needed {
			if by.RepeatFlush(now, id, prefix, len(root)) == nil {
				done.Add(id)
			}
		}
	}
	return done
}
