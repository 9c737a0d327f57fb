package resident

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// LimitHeap sets a limit for Go's heap for the life of the process, unless the
// environment sets one (GOMEMLIMIT).
//
// If the live heap comes near the limit, the collector runs all the time and frees
// nothing. So the limit is checked after each collection and raised if necessary.
func LimitHeap(bytes int64) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	debug.SetMemoryLimit(bytes)
	h := &heap{least: bytes, limit: bytes, needs: []metrics.Sample{{Name: liveBytes}, {Name: stackBytes}}}
	h.await()
}

const liveBytes, stackBytes = "/gc/heap/live:bytes", "/memory/classes/heap/stacks:bytes"

type heap struct {
	least, limit int64
	needs        []metrics.Sample
}

// await makes collected run after the next collection, which finds the mark unreachable.
func (h *heap) await() {
	mark := new([16]byte)
	runtime.AddCleanup(mark, (*heap).collected, h)
}

func (h *heap) collected() {
	metrics.Read(h.needs)
	live, stacks := h.needs[0].Value.Uint64(), h.needs[1].Value.Uint64()
	limit := bound(h.least, int64(live+stacks))
	// Setting the limit stops the program for a moment, so small changes are skipped.
	if d := limit - h.limit; d > h.limit/16 || d < 0 && (limit == h.least || -d > h.limit/16) {
		h.limit = limit
		debug.SetMemoryLimit(limit)
	}
	h.await()
}

// bound returns the limit for a live heap with its stacks: a quarter more, so that the collector does
// not run all the time, and a constant for the runtime's own memory.
func bound(least, live int64) int64 {
	const noHeap = 8 << 20
	return max(least, live+live/4+noHeap)
}
