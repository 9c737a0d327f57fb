package forward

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
	open           awaitable // without parked reads
	window         window
	reads, changes openKeys

	// gaveUp is set when a request has waited in vain for a lost or silent owner. Requests queued behind it then fail without waiting again,
	// or their waits would add up.
	gaveUp       atomic.Bool
	waitedInVain atomic.Bool // the same for durable keys
	hungUp       atomic.Bool // the client sends no more requests
}

// maxOutstanding limits the requests of a connection at other nodes. At the limit, no more
// requests of the connection are read. Parked reads do not count, because their fill may be
// among the requests that are not read.
const maxOutstanding = 256

func (o *outstanding) noteVainWait() {
	o.waitedInVain.Store(true)
	o.gaveUp.Store(true)
}

func (o *outstanding) full() bool { return o.open.requests.Load() >= maxOutstanding }

func (o *outstanding) noRoom(window int) bool {
	return o.full() || o.window.charged >= window && o.open.await()
}

// blocked reports whether the connection has to pause.
func (o *outstanding) blocked() bool {
	return o.full() || o.open.blocks() || o.reads.blocks() || o.changes.blocks()
}

// maxRemoteWaits limits the parked reads of all connections at other nodes, which may all be
// for one key. It is half of what a connection between nodes allows, because they stay for up
// to a minute, even if their client has disconnected:
//
//	1 Thousands of readers wait for k. 2 No more requests fit on the connection to the owner.
//	3 All its other keys are `unavailable` here, also for `ld`.
//
// Beyond the limit, the reply says how long to wait.
const maxRemoteWaits = 2048

// finished counts a reply. It notifies the connection when it may
// continue, even if the reply waits behind another one.
func (o *outstanding) finished(slot *reply.Slot) {
	if o.open.end(slot) == maxOutstanding/2 {
		slot.Notify()
	}
}

// mustWait reports whether a request could overtake an earlier one. The connection is then blocked until that is over.
func (o *outstanding) mustWait(req *protocol.Request) bool {
	return o.changes.holdsUp(req) || !route.MereRead(req) && o.reads.holdsUp(req)
}

// awaitable counts requests without a reply, for all of which their connection can wait.
type awaitable struct {
	requests atomic.Int32
	awaited  atomic.Bool
}

// begin counts a request, and reports whether it is the only one.
func (a *awaitable) begin() (first bool) {
	first = a.requests.Add(1) == 1
	if first && a.awaited.Load() {
		a.awaited.Store(false)
	}
	return first
}

// end counts a reply, and returns how many are left. The last one notifies a connection that waits.
func (a *awaitable) end(queue interface{ Notify() }) (left int32) {
	left = a.requests.Add(-1)
	if left == 0 && a.awaited.Load() {
		queue.Notify()
	}
	return left
}

// await blocks the connection until the last reply, or returns false if that has arrived.
func (a *awaitable) await() bool {
	a.awaited.Store(true)
	return a.blocks()
}

func (a *awaitable) blocks() bool { return a.awaited.Load() && a.requests.Load() > 0 }

// openKeys has the keys of some requests without a reply. It is a Bloom filter that is emptied when all have their
// replies. A false match only causes a pause, about once in 300 keys of an uninterrupted pipeline.
//
// Any goroutine may call end. The rest belongs to the connection's.
type openKeys struct {
	awaitable
	all  bool // one of the requests concerns every key
	bits [128]uint64
}

// begin counts a request, whose keys the caller then adds.
func (k *openKeys) begin() {
	if k.awaitable.begin() {
		k.all = false
		clear(k.bits[:])
	}
}

// bitsOf returns the bits that stand for a key in the filter. It leaves out the low bits of the hash, which select the shard.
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

// holdsUp reports whether a request may concern one of the keys. If so, the last end notifies the connection.
func (k *openKeys) holdsUp(req *protocol.Request) bool {
	return k.requests.Load() > 0 && k.concerns(req) && k.await()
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
