package main

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// event is something that may explain a violation.
type event struct {
	at   time.Time
	text string
}

// ring keeps the last elements that were added.
type ring[T any] struct {
	list   []T
	oldest int
}

func (r *ring[T]) add(element T, limit int) {
	if len(r.list) < limit {
		r.list = append(r.list, element)
		return
	}
	r.list[r.oldest] = element
	r.oldest = (r.oldest + 1) % limit
}

// all returns the oldest element first.
func (r *ring[T]) all() []T { return slices.Concat(r.list[r.oldest:], r.list[:r.oldest]) }

const (
	keptFaults = 512
	keptMoves  = 256 // of each shard
	// A violation shows the faults from so long before its floor rose, and the moves of its shard.
	faultsBefore = 10 * time.Second
	movesBefore  = time.Second
)

// timeline has the recent faults and moves.
type timeline struct {
	mu     sync.Mutex
	faults ring[event]
	moves  [shards]ring[event]
}

func (t *timeline) fault(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.faults.add(event{time.Now(), "fault: " + fmt.Sprintf(format, args...)}, keptFaults)
}

func (t *timeline) move(shard uint32, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.moves[shard].add(event{time.Now(), "move: " + fmt.Sprintf(format, args...)}, keptMoves)
}

// around returns the faults since shortly before a time, and the moves of a shard close to it.
func (t *timeline) around(at time.Time, shard uint32) []event {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Concat(
		slices.DeleteFunc(t.faults.all(), func(e event) bool { return at.Sub(e.at) > faultsBefore }),
		slices.DeleteFunc(t.moves[shard].all(), func(e event) bool { return at.Sub(e.at).Abs() > movesBefore }),
	)
}

// clock formats a time as the logs of the nodes do.
func clock(t time.Time) string { return t.Format("15:04:05.000") }
