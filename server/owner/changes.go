package owner

import (
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// Changes returns the changes under a prefix since a position; package changes has the idea. It returns false without a session, or without the
// proof of a follower for this prefix. A lease ends within both.
func (w *Owner) Changes(now int64, prefix []byte, since uint64, lease bool) (protocol.Changes, bool) {
	end := min(w.session.until.Load(), w.followed.ProofOf(prefix))
	if now >= end {
		return protocol.Changes{}, false
	}
	return w.lists.Read(prefix, since, lease && now+int64(shard.ListWait) <= end)
}
