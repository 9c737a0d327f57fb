package command

import (
	"errors"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// repeatedOrigin stands in the events of removals that a node has repeated.
var repeatedOrigin = forward.EncodeOrigin(forward.Origin{Via: "a node that repeats a failed request"})

// repeatedReadsFor is how long one call may read values from disk. Other requests wait behind it.
const repeatedReadsFor = 20 * time.Millisecond

// executeRemovals returns the reply to the removals that a node repeats, in a call with the given deadline. No client
// waits for them, so they need not wait for near copies, but only for backups.
func (n *Node) executeRemovals(now int64, deadline time.Time, removals []forward.Removal) (reply []byte, _ durable.Wait) {
	by := &owner.Caller{Owner: n.Owner, By: repeatedOrigin}
	// The ages count from when the call was made, which its deadline shows. If they counted from now:
	//
	//	1 A delete fails, and a newer value is stored. 2 The repetition waits in the socket while this node stalls.
	//	3 The delete seems newer than the value.
	called := n.callTime(now, deadline)
	for _, r := range removals {
		done := route.NewShards(n.Forwarder.Shards)
		if r.Target != forward.Key {
			n.repeatInShards(by, now, r, done)
		} else if n.repeatDelete(by, now, called, r) {
			done.Add(shard.Of(r.Name, n.Forwarder.Shards))
		}
		reply = append(reply, done...)
	}
	return reply, by.TakeBackups()
}

// callTime returns the time at which another node has begun a call, which it derives from the call's deadline.
func (n *Node) callTime(now int64, deadline time.Time) int64 {
	if deadline.IsZero() {
		return now
	}
	return min(now, n.Clock.Of(deadline)-int64(n.Forwarder.Timeout))
}

// repeatDelete reports whether the removal of a key is done or needless. Otherwise the next call has it again.
//
// The time of the call may be too early, and now is too late. Only the late one can show that the removal is needless.
func (n *Node) repeatDelete(by *owner.Caller, now, called int64, r forward.Removal) bool {
	key, sent := r.Name, called-r.Age
	sentAtLatest := sent + (now - called)
	if _, emptied := by.EmptiedAfter(now, sentAtLatest, shard.Of(key, n.Forwarder.Shards)); emptied && !n.Forwarder.IsDurable(key) {
		return true
	}
	err := by.RepeatDelete(now, sent, shard.Hash(key), key)
	if errors.Is(err, owner.ErrOnDisk) && n.Clock.Now()-now < int64(repeatedReadsFor) {
		fetch := by.NewFetch(0)
		fetch.Add(now, key)
		fetch.Read(peerDiskReadLimit)
		fetch.Promote(now, key)
		err = by.RepeatDelete(now, sent, shard.Hash(key), key)
	}
	return err == nil
}

// repeatInShards repeats a tag or a flush, and adds the shards to done. It spares those that have lost their values
// anyway, as the shards of a crashed node have.
func (n *Node) repeatInShards(by *owner.Caller, now int64, r forward.Removal, done route.Shards) {
	sent := now - r.Age
	var needed []shard.ID
	for id := range r.Shards.All() {
		if uint32(id) >= n.Forwarder.Shards {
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
		return
	}
	switch r.Target {
	case forward.Tag:
		_, _ = by.BumpTag(now, r.Name, done.Add) // the caller sees which shards are missing
	case forward.Prefix:
		prefix := string(r.Name)
		root := n.Users.Table().NarrowestGrant(prefix)
		by.RecordForAll(now, lease.EventFlushed, r.Name)
		if omitted, ok := n.flushLog.Allow(time.Unix(0, now)); ok {
			n.Log.Warn("flushing shards that have missed a flush while they could not be reached", "shards", len(needed), "prefix", prefix, omitted)
		}
		for _, id := range needed {
			if by.RepeatFlush(now, id, prefix, len(root)) == nil {
				done.Add(id)
			}
		}
	}
}
