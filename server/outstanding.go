package server

import (
	"slices"
	"sync/atomic"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// outstanding has the requests of one connection that other nodes are executing.
//
// Any of them may have to be sent again, because its shard has moved. A later request for the same key must not
// overtake it meanwhile, unless both only read:
//
//	1 `delete k` goes to A, which does not own k any more. 2 A new map arrives; `get k` goes to B, and finds
//	the old value. 3 A rejects the delete. It is now too late to send it to B, and wrong to drop it.
//
// So the connection pauses before such a request until the earlier ones have their replies. Every retry is then safe, and the
// requests for a key take effect in their order. The cost is a round trip between nodes for each pause.
type outstanding struct {
	open           atomic.Int32 // without parked reads
	reads, changes openKeys

	// gaveUp says that a request has waited in vain for a lost owner. Those that have paused behind it do not wait again,
	// or their waits would add up.
	gaveUp atomic.Bool
}

// maxOutstanding limits the requests of a connection at other nodes. At the limit, no more
// requests of the connection are read. Parked reads do not count, because their fill may be
// among the requests that are not read.
const maxOutstanding = 256

func (o *outstanding) full() bool { return o.open.Load() >= maxOutstanding }

// blocked reports whether the connection has to pause.
func (o *outstanding) blocked() bool { return o.full() || o.reads.blocks() || o.changes.blocks() }

// maxRemoteWaits limits the parked reads of all connections at other nodes, which may all be
// for one key. It is half of what a connection between nodes allows, because they stay for up
// to a minute, even if their client has disconnected:
//
//	1 Thousands of readers wait for k. 2 No more requests fit on the connection to the owner.
//	3 All its other keys are `unavailable` here, also for `ld`.
//
// Beyond the limit, the reply says how long to wait.
const maxRemoteWaits = 2048

// finished counts a reply, before it fills the slot. It notifies the connection when it may
// continue, even if the reply waits behind another one.
func (o *outstanding) finished(slot *reply.Slot) {
	if o.open.Add(-1) == maxOutstanding/2 {
		slot.Notify()
	}
}

// mustWait reports whether a request could overtake an earlier one. The connection is then blocked until that is over.
func (o *outstanding) mustWait(req *protocol.Request) bool {
	return o.changes.holdsUp(req) || !mereRead(req) && o.reads.holdsUp(req)
}

// keysFor returns the set in which a forwarded request is open; nil if later requests may overtake it.
func (o *outstanding) keysFor(req *protocol.Request) *openKeys {
	switch {
	case route.InOrder(req):
		return &o.changes
	case plainRead(req):
		return &o.reads
	}
	return nil
}

// openKeys has the keys of some requests without a reply. It is a Bloom filter that is emptied when all have their
// replies. A false match only causes a pause, about once in 300 keys of an uninterrupted pipeline.
//
// Any goroutine may call end. The rest belongs to the connection's.
type openKeys struct {
	requests atomic.Int32
	awaited  atomic.Bool
	all      bool // one of the requests concerns every key
	bits     [128]uint64
}

// begin counts a request, whose keys the caller then adds.
func (k *openKeys) begin() {
	if k.requests.Add(1) == 1 {
		k.awaited.Store(false)
		k.all = false
		clear(k.bits[:])
	}
}

// bitsOf leaves out the low bits of the hash, which select the shard.
func (k *openKeys) bitsOf(hash uint64) (word *uint64, mask uint64) {
	return &k.bits[hash>>57], 1<<(hash>>51&63) | 1<<(hash>>45&63)
}

func (k *openKeys) add(hash uint64) {
	word, mask := k.bitsOf(hash)
	*word |= mask
}

func (k *openKeys) has(key []byte) bool {
	word, mask := k.bitsOf(shard.Hash(key))
	return *word&mask == mask
}

// end counts the reply to a request of the connection with this queue.
func (k *openKeys) end(queue interface{ Notify() }) {
	if k.requests.Add(-1) == 0 && k.awaited.Load() {
		queue.Notify()
	}
}

// holdsUp reports whether a request may concern one of the keys. If so, the last end notifies the connection.
func (k *openKeys) holdsUp(req *protocol.Request) bool {
	if k.requests.Load() == 0 || !k.concerns(req) {
		return false
	}
	k.awaited.Store(true)
	return k.blocks() // the last reply may have come before it was awaited
}

func (k *openKeys) concerns(req *protocol.Request) bool {
	switch to := route.To(req.Verb); {
	case to == route.Here:
		return false
	case k.all, to == route.All, req.OnTag:
		return true
	case to == route.OfKeys:
		return slices.ContainsFunc(req.Keys, k.has)
	}
	return k.has(req.Key)
}

func (k *openKeys) blocks() bool { return k.awaited.Load() && k.requests.Load() > 0 }

// forwarding returns the outstanding requests of a connection that is about to forward one.
func (e *executor) forwarding() *outstanding {
	if e.outstanding == nil {
		e.outstanding = new(outstanding)
	}
	return e.outstanding
}

func (e *executor) countOutstanding() *outstanding {
	o := e.forwarding()
	o.open.Add(1)
	return o
}
