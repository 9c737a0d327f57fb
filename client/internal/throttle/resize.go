package throttle

import (
	"runtime"
	"runtime/metrics"
	"time"
)

const (
	periodLength = 100 * time.Millisecond
	// Rule 5 applies if no probe within calmFor has found more than maxRunnable waiting goroutines for each processor.
	// On a full machine, the run queue is often short for some milliseconds, while the nodes and the database have the cores.
	calmFor     = 40 * time.Millisecond
	maxRunnable = placesPerProcessor / 2
	probeEvery  = time.Millisecond
)

// period records what rule 4 needs to know.
type period struct {
	left    int // how many reads have left their places
	hadWave bool
}

// setTimers keeps rules 4 and 5 running while reads wait. It uses timers, because a sleeping goroutine would fail a test in
// synctest that ends meanwhile.
func (t *Throttle) setTimers() {
	if !t.hasWaiters() {
		return
	}
	if t.period == nil {
		t.period = new(period)
		time.AfterFunc(periodLength, t.endPeriod)
	}
	if !t.probing {
		t.probing = true
		time.AfterFunc(probeEvery, t.probe)
	}
}

// endPeriod doubles or halves the places, by rule 4.
func (t *Throttle) endPeriod() {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.period.left >= t.places:
		t.places = max(t.places/2, t.minPlaces)
	case t.hasWaiters() && !t.period.hadWave:
		t.places *= 2
		t.admit()
	}
	t.period = nil
	t.setTimers()
}

// probe looks at the run queue, and adds places by rule 5.
func (t *Throttle) probe() {
	runtime.Gosched() // behind the goroutines that woke with it
	isCalm := t.isCalm()
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !isCalm:
		t.calmSince = time.Now()
	case t.hasWaiters() && time.Since(t.calmSince) >= calmFor:
		t.places += t.minPlaces
		t.admit()
	}
	t.probing = false
	t.setTimers()
}

func isRunQueueShort() bool {
	samples := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}, {Name: "/sched/gomaxprocs:threads"}}
	metrics.Read(samples)
	runnable, processors := samples[0].Value.Uint64(), samples[1].Value.Uint64()
	return runnable <= maxRunnable*processors
}
