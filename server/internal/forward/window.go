package forward

import (
	"sync/atomic"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
)

// window limits the bytes that one connection has under way between nodes: its requests, the replies of this node that wait
// behind them, and the replies to come. When it is full, the connection pauses until all have arrived and its client takes them.
//
// The size of a reply is known only when it arrives, so the window expects the largest one of the window before.
type window struct {
	// These belong to the connection's goroutine.
	charged  int
	expected int

	received, largest atomic.Int64 // replies with values
}

// firstExpected is the size of a reply for a new connection. Even values of 1 MiB then fit into its queue.
const firstExpected = 200 << 10

func windowSize(budget *reply.Budget) int { return 4 * budget.Batch() }

// open begins the next window. Nothing is under way.
func (w *window) open() {
	w.charged = 0
	if w.received.Load() > 0 {
		w.received.Store(0)
		w.expected = max(int(w.largest.Swap(0)), w.expected/8)
	}
}

// charge counts bytes, and calls whose replies may have values.
func (w *window) charge(bytes, replies int) { w.charged += bytes + replies*w.expected }

// count counts such a reply, and returns the bytes of those before it.
func (w *window) count(size int) (before int) {
	if int64(size) > w.largest.Load() {
		w.largest.Store(int64(size)) // a race only spoils the estimate
	}
	return int(w.received.Add(int64(size))) - size
}

// admit is count for a reply that can be requested again. It reports whether there is room for it.
func (w *window) admit(size int, budget *reply.Budget) bool {
	before := w.count(size)
	return size <= reply.FirstBuffer || before < 2*windowSize(budget) && (before == 0 && size < reply.LargeReply || !budget.Tight())
}

// returnsValue reports whether the reply to a request may be large.
func returnsValue(req *protocol.Request) bool {
	return route.To(req.Verb) == route.OfKeys || req.Echo.Wants('v')
}
