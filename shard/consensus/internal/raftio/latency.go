package raftio

import (
	"slices"
	"sync"
	"time"
)

// slowWrite is from when a write of the log counts as slow. It has two syncs, and a renewal waits for about four writes.
const slowWrite = 250 * time.Millisecond

// latency has the durations of the last writes of one node. It is safe for concurrent use.
type latency struct {
	mu     sync.Mutex
	recent [5]time.Duration // the newest first
	began  time.Time        // of the write that is under way; zero if there is none
}

// measure begins a write, and returns the function that ends it.
func (l *latency) measure() (end func()) {
	began := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.began = began
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		copy(l.recent[1:], l.recent[:])
		l.recent[0], l.began = time.Since(began), time.Time{}
	}
}

// usual returns the second longest of the recent writes and the current one. A single long one may be a pause of the process.
func (l *latency) usual() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := append(l.recent[:], l.currentLocked())
	slices.Sort(all)
	return all[len(all)-2]
}

// last returns the duration of the last write, or that of the current one if it is already longer.
func (l *latency) last() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.recent[0], l.currentLocked())
}

func (l *latency) writing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.began.IsZero()
}

func (l *latency) currentLocked() time.Duration {
	if l.began.IsZero() {
		return 0
	}
	return time.Since(l.began)
}
