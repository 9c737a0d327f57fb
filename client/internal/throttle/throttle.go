// Package throttle keeps a program that lacks CPU time from beginning more reads than it can finish:
//
//	1: the cache is flushed. 2: thousands of reads take a lease. 3: each step of each read queues behind all the others.
//	4: the reads time out before their fills, so the cache stays cold.
//
// A read waits here for a place before its first request, so it holds nothing, and wastes nothing if its caller gives up. There are at
// least 32 places for each processor. A wave is that many begun reads that pass their deadlines within a second. These are the rules:
//
//  1. The throttle is off, except for a minute after a wave. Each wave resets the places to their minimum. A cancelled read does not
//     count, because it says nothing about the processors. Nor does a waiter, or the throttle would keep itself on.
//  2. A read leaves its place when it has hit or missed. Otherwise slow loaders would hold all places, and hits would fail.
//  3. The newest waiter goes first, because it can still be in time. But one that has waited for five seconds precedes it.
//  4. The places double after 100 ms without a wave in which fewer reads have left than there are places. Other work then has the
//     processors, and holding reads back would not help. If at least so many reads have left, the places halve.
//  5. Places are added while the run queue has been short for 40 ms, because the reads then wait for a distant node.
package throttle

import (
	"container/list"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
)

const (
	placesPerProcessor = 32
	activeFor          = time.Minute
	maxWait            = 5 * time.Second
)

// Class says whether a read may have to wait.
type Class uint8

// The classes.
const (
	Exempt Class = iota
	Usual
	Rare // its key was not read lately, so it lets the usual reads pass
)

// Throttle limits the reads of one client. It is safe for concurrent use.
type Throttle struct {
	minPlaces   int
	onWait      func()
	isCalm      func() bool               // whether the run queue is short
	activeUntil atomic.Pointer[time.Time] // nil while no read has to wait

	mu          sync.Mutex
	places      int
	taken       int
	usual, rare list.List // of *waiter; the oldest is in front

	countedSince time.Time
	expired      int // the reads that have passed their deadlines since then

	period    *period // nil unless its timer is set
	probing   bool
	calmSince time.Time // when a probe last found the run queue long
}

type waiter struct {
	came     time.Time
	admitted chan struct{}
}

// New returns a throttle that calls onWait for each read that has to wait.
func New(onWait func()) *Throttle {
	return &Throttle{minPlaces: placesPerProcessor * runtime.GOMAXPROCS(0), onWait: onWait, isCalm: isRunQueueShort}
}

// Permit is the right of one read to begin. It holds a place if the throttle was on.
type Permit struct{ throttle *Throttle }

// HasPlace reports whether the permit still holds a place.
func (p *Permit) HasPlace() bool { return p.throttle != nil }

// Leave gives the place back. It does nothing without one.
func (p *Permit) Leave() {
	t := p.throttle
	if t == nil {
		return
	}
	p.throttle = nil
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.period != nil {
		t.period.left++
	}
	t.free()
}

// Enter waits until a read may begin, or until ctx ends. After a success, the read must call Permit.Leave and NoteEnd.
func (t *Throttle) Enter(ctx context.Context, class Class) (Permit, error) {
	if !t.isActive() {
		return Permit{}, nil
	}
	t.mu.Lock()
	if t.taken < t.places {
		defer t.mu.Unlock()
		t.taken++
		return Permit{t}, nil
	}
	queue := &t.usual
	if class == Rare {
		queue = &t.rare
	}
	w := &waiter{came: time.Now(), admitted: make(chan struct{})}
	queued := queue.PushBack(w)
	t.setTimers()
	t.mu.Unlock()

	t.onWait()
	select {
	case <-w.admitted:
		if ctx.Err() == nil {
			return Permit{t}, nil
		}
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-w.admitted:
		t.free()
	default:
		queue.Remove(queued)
	}
	return Permit{}, ctx.Err()
}

// NoteEnd counts a finished read towards a wave, if it has passed its deadline.
func (t *Throttle) NoteEnd(ctx context.Context) {
	if base.ContextErr(ctx) != context.DeadlineExceeded {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if now.Sub(t.countedSince) > time.Second {
		t.countedSince = now
		t.expired = 0
	}
	t.expired++
	if t.expired%t.minPlaces != 0 {
		return
	}
	t.places = t.minPlaces
	t.activeUntil.Store(new(now.Add(activeFor)))
	if t.period != nil {
		t.period.hadWave = true
	}
}

func (t *Throttle) isActive() bool {
	until := t.activeUntil.Load()
	if until != nil && time.Until(*until) <= 0 {
		t.activeUntil.CompareAndSwap(until, nil)
		return false
	}
	return until != nil
}

func (t *Throttle) free() {
	t.taken--
	t.admit()
}

func (t *Throttle) admit() {
	for ; t.taken < t.places && t.hasWaiters(); t.taken++ {
		queue, next := t.next()
		close(queue.Remove(next).(*waiter).admitted)
	}
}

func (t *Throttle) hasWaiters() bool { return t.usual.Len()+t.rare.Len() > 0 }

func (t *Throttle) next() (*list.List, *list.Element) {
	older := &t.usual
	if longestWait(&t.rare) > longestWait(&t.usual) {
		older = &t.rare
	}
	switch {
	case longestWait(older) >= maxWait:
		return older, older.Front()
	case t.usual.Len() > 0:
		return &t.usual, t.usual.Back()
	}
	return &t.rare, t.rare.Back()
}

func longestWait(queue *list.List) time.Duration {
	if queue.Len() == 0 {
		return 0
	}
	return time.Since(queue.Front().Value.(*waiter).came)
}
