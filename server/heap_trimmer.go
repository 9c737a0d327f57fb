package server

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"
)

// heapTrimmer returns memory to the system after connections have released much, or many have
// closed. Go's heap keeps its size until the next collection, and a server whose requests
// allocate nothing collects only every two minutes. The timer runs only from schedule until the
// memory is returned.
type heapTrimmer struct {
	srv       *Server
	scheduled atomic.Bool
	most      int // connections before many of them closed; guarded by the transport's lock
}

const (
	// trimAfter leaves time for clients that return soon and need the memory again.
	trimAfter = 2 * time.Second
	// manyConns is how many connections must close to schedule a trim.
	manyConns = 500
)

// schedule plans a trim of the heap, when that has grown or will grow.
func (t *heapTrimmer) schedule() {
	if !t.scheduled.Load() && t.scheduled.CompareAndSwap(false, true) {
		time.AfterFunc(trimAfter, t.trim)
	}
}

func (t *heapTrimmer) trim() {
	b := t.srv.budget
	switch {
	case t.srv.ctx.Err() != nil:
	case b.Used() > b.Limit()/8:
		time.AfterFunc(trimAfter, t.trim)
	default:
		t.scheduled.Store(false) // before FreeOSMemory, so that later growth schedules it again
		runtime.GC()             // unused buffers survive one collection
		debug.FreeOSMemory()
	}
}

// connected gets the number of connections. The transport's lock is held.
func (t *heapTrimmer) connected(n int) {
	t.most = max(t.most, n)
	if t.most-n >= max(manyConns, t.most/2) {
		t.most = n
		t.schedule()
	}
}
