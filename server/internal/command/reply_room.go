package command

import (
	"github.com/leasecache/leasecache/internal/buffers"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard"
)

// replyRoom lets a read of a large value wait for memory before it is executed.
type replyRoom struct {
	scarce  bool
	granted bool // for one value
	needed  int  // see transport.Batch.Room
	delayed bool // the requests that are left may have waited for memory; see disconnected
}

// endBatch returns needed.
func (r *replyRoom) endBatch(state transport.State) int {
	needed := r.needed
	*r = replyRoom{delayed: state != transport.ReadMore && state != transport.Close && (r.delayed || r.scarce)}
	return needed
}

func (c *clientConn) Grant() { c.room.granted = true }

// lacksRoom reports whether the batch must end before a key is read. The value may change meanwhile, which only spoils the estimate.
func (e *executor) lacksRoom(key []byte) bool {
	_, size, _ := e.owner.Look(e.at.Now, shard.Hash(key), key) // the read gets the error too
	switch {
	case size < reply.LargeReply:
	case e.room.granted:
		e.room.granted = false
	default:
		e.room.needed, e.disk.fetch = size, nil
	}
	return e.room.needed > 0
}

// lacksRoomFor is lacksRoom for a request with one key.
func (e *executor) lacksRoomFor(req *protocol.Request) bool {
	return e.room.scarce && req.Echo.Wants('v') && e.lacksRoom(req.Key)
}

// prepareHit makes room for a reply with a value. It moves the replies to a reused buffer if a large one does not fit. The former
// buffer may be the transport's.
func (e *executor) prepareHit(value []byte) {
	const lines = 512
	e.watched.valueSize = len(value)
	if size := len(e.out) + len(value) + lines; len(value) >= reply.LargeReply && size > cap(e.out) {
		e.out = append(buffers.Get(max(size, 2*len(e.out))), e.out...)
	}
}
