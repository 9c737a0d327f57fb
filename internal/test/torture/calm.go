package main

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Cached queries need the database, the follower and all nodes at once. Overlapping faults seldom leave them that, and a
// fault that meets no cached query shows nothing about them. So the lanes of those faults keep a truce now and then, until
// the queries hit again.
//
// On a slow machine, the load alone makes the follower miss its bound, so the queries still get no
// hits. The other workloads are then paused for the rest of the truce.

const (
	betweenTruces  = 15 * time.Second
	truceUnderLoad = 5 * time.Second  // how long a truce waits for hits before it pauses the workloads
	truceAtRest    = 15 * time.Second // how much longer it waits while they are paused
	truceProgress  = 2
)

// hitsOfQueries has a figure for each kind of reader.
var hitsOfQueries = []string{connectorHits, poolHits, spinningMemoryHits, queryHits}

// holdTruces begins each truce when the present faults are over.
func (r *run) holdTruces() {
	for r.running() {
		r.truce.Lock()
		if !r.awaitProgress(0, truceUnderLoad, truceProgress, hitsOfQueries) {
			r.resting.Store(true)
			r.awaitProgress(0, truceAtRest, truceProgress, hitsOfQueries)
			r.resting.Store(false)
		}
		r.truce.Unlock()
		r.sleep(betweenTruces)
	}
}

// attempt tries to cause a fault. If its lane keeps the truces, it waits for the end of the present one.
func (r *run) attempt(l lane, f fault, rng *rand.Rand) (happened bool) {
	if l.keepsTruce {
		r.truce.RLock()
		defer r.truce.RUnlock()
	}
	return r.running() && f.cause(r, rng)
}

// The calm before a fault waits for so much progress of its lane, but no longer than longestCalm.
const (
	calmProgress = 8
	longestCalm  = 12 * time.Second
)

// awaitProgress waits for some time, and then until each figure has grown by some amount. It reports whether they have.
func (r *run) awaitProgress(least, most time.Duration, by int64, figures []string) bool {
	began, before := time.Now(), r.figures.snapshot()
	lags := func(figure string) bool { return r.figures.snapshot()[figure] < before[figure]+by }
	r.sleep(least)
	for slices.ContainsFunc(figures, lags) {
		if time.Since(began) >= most || !r.sleep(100*time.Millisecond) {
			return false
		}
	}
	return true
}
