//go:build race

package bubble

import (
	"runtime"
	"sync"
)

var running struct {
	sync.Mutex
	bubbles int
	procs   int // GOMAXPROCS before the first of them
}

// protect runs the process on one processor until all bubbles have ended. The timers of a bubble
// share one state of the race detector, so two threads that find a timer due at once crash the
// process (Go 1.26, golang/go#78156). The detector judges by synchronization, not by what ran at the
// same time, and so finds races on one processor, too.
func protect() (release func()) {
	running.Lock()
	defer running.Unlock()
	running.bubbles++
	if running.bubbles == 1 {
		running.procs = runtime.GOMAXPROCS(1)
	}
	return func() {
		running.Lock()
		defer running.Unlock()
		running.bubbles--
		if running.bubbles == 0 {
			runtime.GOMAXPROCS(running.procs)
		}
	}
}
