package command

import (
	"maps"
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

// sizes is a stats sizes under way.
type sizes struct {
	counts map[int]int
	at     owner.Place
}

// walkTurn is the number of steps of a walk over all items before other connections have their
// turn. A step is about fifty items.
const walkTurn = 32

// statsSizes executes stats sizes. memcached can count sizes when it stores; here the command
// walks over all items. It locks about fifty items at a time, gives other connections their
// turns, and runs for one connection at a time. It returns false if more replies follow.
func (e *executor) statsSizes(req *protocol.Request) bool {
	if !e.node.countingSizes.CompareAndSwap(false, true) {
		e.replyLine(req, "SERVER_ERROR busy: sizes are being counted for another connection\r\n", stats.Busy)
		return true
	}
	return e.runLong(&sizes{counts: map[int]int{}}, req)
}

func (s *sizes) proceed(e *executor, req *protocol.Request) bool {
	count := func(key []byte, it *lease.Item) { s.counts[roundSize(owner.Size(key, it))]++ }
	for step, more := 0, true; more; step++ {
		if step == walkTurn {
			return false
		}
		var err error
		if s.at, more, err = e.owner.Walk(s.at, e.at.Now, count); err != nil {
			e.fail(req, err)
			return true
		}
	}
	for _, size := range slices.Sorted(maps.Keys(s.counts)) {
		e.out = protocol.AppendStat(e.out, strconv.Itoa(size), strconv.Itoa(s.counts[size]))
	}
	e.statsEnd(req)
	return true
}

// close allows the next count.
func (*sizes) close(e *executor) { e.node.countingSizes.Store(false) }
