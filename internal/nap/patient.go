package nap

import (
	"runtime"
	"time"
)

// Outwait reports whether limit has passed before done was closed. It is for blaming another process, so it hardly counts the time for
// which this one was paused or lacked a processor. It waits in ten steps, and each ends behind all goroutines that can run.
func Outwait(done <-chan struct{}, limit time.Duration) bool {
	const steps = 10
	for range steps {
		select {
		case <-done:
			return false
		case <-time.After(limit / steps):
			runtime.Gosched()
		}
	}
	return true
}
