// Package throttle keeps a program that lacks processor time from beginning more reads than it can finish:
//
//	1: the cache is flushed. 2: thousands of reads take a lease. 3: each step of each read queues behind all the others.
//	4: the reads time out before their fills, so the cache stays cold.
//
// A read waits here before its first request, so it holds nothing, and wastes nothing if its caller gives up. These are the rules:
//
//  1. No read waits, except for a minute after a second in which callers have given up as many begun reads as there are places.
//     A read that gives up while it waits does not count, or the throttle would keep itself on.
//  2. The newest waiter goes first, because it can still be in time. But one that has waited for five seconds precedes it.
//  3. All places become free when few goroutines wait for a processor, because their reads then wait for a database or a node.
//     That also holds beside a job that fills all cores.
//  4. They also become free after half a second. Otherwise: 1 Loaders hold all places. 2 Each reads with a fresh context.
//     3 They wait for each other.
package throttle

import (
	"container/list"
	"context"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

const (
	placesPerProcessor = 32
	activeFor          = time.Minute
	maxWait            = 5 * time.Second
	maxPeriod          = 500 * time.Millisecond
	// Rule 3 applies if no probe within calmFor has found more than maxRunnable waiting goroutines for each processor.
	// On a full machine, the run queue is often short for some milliseconds, while the nodes and the database have the cores.
	calmFor     = 40 * time.Millisecond
	maxRunnable = placesPerProcessor / 2
	probeEvery  = time.Millisecond
)

// Class says whether a read may have to wait.
type Class uint8

// The classes.
const (
	Exempt Class = iota
	Usual
	Rare // its key was not read lately, so it lets the usual reads pass
)

// Throttle is safe for concurrent use.
type Throttle struct {
	places      int
	onWait      func()
	activeUntil atomic.Pointer[time.Time] // nil while no read has to wait

	mu           sync.Mutex
	countedSince time.Time
	givenUp      int    // since then
	period       Ticket // places are taken for one period
	periodBegan  time.Time
	taken        int
	usual, rare  list.List // of *waiter; the oldest is in front
	probing      bool
	calmSince    time.Time // when a probe last found the run queue long
}

// Ticket is the period in which a read has taken its place. It is 0 for a read that has needed none.
type Ticket uint64

type waiter struct {
	came time.Time
	turn chan Ticket
}

// New returns a throttle that calls onWait for each read that has to wait.
func New(onWait func()) *Throttle {
	return &Throttle{places: placesPerProcessor * runtime.GOMAXPROCS(0), onWait: onWait}
}

// Enter fails only if ctx ends during the wait. Otherwise Leave must follow.
func (t *Throttle) Enter(ctx context.Context, class Class) (Ticket, error) {
	if !t.isActive() {
		return 0, nil
	}
	t.mu.Lock()
	if time.Since(t.periodBegan) >= maxPeriod {
		t.freeAll()
	}
	if t.taken < t.places {
		defer t.mu.Unlock()
		t.taken++
		return t.period, nil
	}
	queue := &t.usual
	if class == Rare {
		queue = &t.rare
	}
	w := &waiter{came: time.Now(), turn: make(chan Ticket, 1)}
	queued := queue.PushBack(w)
	if !t.probing {
		t.probeLater()
	}
	t.mu.Unlock()

	t.onWait()
	var ticket Ticket
	select {
	case ticket = <-w.turn:
		if ctx.Err() == nil {
			return ticket, nil
		}
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	queue.Remove(queued)
	if len(w.turn) > 0 {
		ticket = <-w.turn
	}
	t.free(ticket)
	return 0, ctx.Err()
}

// Leave ends a read. If ctx has ended, the read counts as given up.
func (t *Throttle) Leave(ctx context.Context, ticket Ticket) {
	isGivenUp := ctx.Err() != nil
	if ticket == 0 && !isGivenUp {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free(ticket)
	if isGivenUp {
		t.countGivenUp(time.Now())
	}
}

func (t *Throttle) countGivenUp(now time.Time) {
	if now.Sub(t.countedSince) > time.Second {
		t.countedSince = now
		t.givenUp = 0
	}
	t.givenUp++
	if t.givenUp == t.places {
		t.activeUntil.Store(new(now.Add(activeFor)))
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

func (t *Throttle) free(ticket Ticket) {
	if ticket != 0 && ticket == t.period {
		t.taken--
		t.admit()
	}
}

func (t *Throttle) freeAll() {
	t.period++
	t.periodBegan = time.Now()
	t.taken = 0
	t.admit()
}

func (t *Throttle) admit() {
	for ; t.taken < t.places && t.hasWaiters(); t.taken++ {
		queue, next := t.next()
		queue.Remove(next).(*waiter).turn <- t.period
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

// probeLater applies rules 3 and 4 while reads wait. It uses a timer, because a sleeping goroutine would fail a test in
// synctest that ends meanwhile.
func (t *Throttle) probeLater() {
	t.probing = true
	time.AfterFunc(probeEvery, func() {
		runtime.Gosched() // behind the goroutines that woke with it
		isShort := isRunQueueShort()
		t.mu.Lock()
		defer t.mu.Unlock()
		now := time.Now()
		if !isShort {
			t.calmSince = now
		}
		if now.Sub(t.calmSince) >= calmFor || now.Sub(t.periodBegan) >= maxPeriod {
			t.freeAll()
		}
		t.probing = false
		if t.hasWaiters() {
			t.probeLater()
		}
	})
}

func isRunQueueShort() bool {
	samples := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}, {Name: "/sched/gomaxprocs:threads"}}
	metrics.Read(samples)
	runnable, processors := samples[0].Value.Uint64(), samples[1].Value.Uint64()
	return runnable <= maxRunnable*processors
}
