package server

import (
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
)

const (
	// sizeStep is memcached's: sizes are rounded up to a multiple of it.
	sizeStep = 32
	// largeSize is where the steps get larger, so that there are at most about 30,000 different
	// sizes.
	largeSize = 1 << 20
)

// roundSize returns the size under which an item is counted.
func roundSize(n int) int {
	step := sizeStep
	if n > largeSize {
		step = largeSize
	}
	return (n + step - 1) / step * step
}

type sizesProgress struct {
	counts map[int]int // nil if this connection is not counting
	at     owner.Place
}

// walkTurn is the number of steps of a walk over all items before other connections have their
// turn. A step is about fifty items.
const walkTurn = 32

// statsSizes executes stats sizes. memcached can count sizes when it stores; here the command
// walks over all items. It locks about fifty items at a time, gives other connections their
// turns, and runs for one connection at a time. It returns false if more replies follow.
func (e *executor) statsSizes(req *protocol.Request) bool {
	if !e.srv.countingSizes.CompareAndSwap(false, true) {
		e.replyLine(req, "SERVER_ERROR busy: sizes are being counted for another connection\r\n", stats.Busy)
		return true
	}
	e.sizes.counts = map[int]int{}
	return e.continueSizes(req)
}

// continueSizes returns false if it has not counted all items.
func (e *executor) continueSizes(req *protocol.Request) bool {
	e.resume = false
	counts := e.sizes.counts
	count := func(key []byte, it *lease.Item) { counts[roundSize(owner.Size(key, it))]++ }
	for step, more := 0, true; more; step++ {
		if step == walkTurn {
			e.resume = true
			return false
		}
		var err error
		if e.sizes.at, more, err = e.owner.Walk(e.sizes.at, e.at.Now, count); err != nil {
			e.endSizes()
			e.fail(req, err)
			return true
		}
	}
	e.endSizes()
	sizes := make([]int, 0, len(counts))
	for size := range counts {
		sizes = append(sizes, size)
	}
	slices.Sort(sizes)
	for _, size := range sizes {
		e.out = protocol.AppendStat(e.out, strconv.Itoa(size), strconv.Itoa(counts[size]))
	}
	e.statsEnd(req)
	return true
}

// endSizes allows the next count. It does nothing if this connection is not counting.
func (e *executor) endSizes() {
	if e.sizes.counts != nil {
		e.sizes = sizesProgress{}
		e.srv.countingSizes.Store(false)
	}
}
