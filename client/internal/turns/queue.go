package turns

import (
	"container/heap"
	"slices"
	"time"
)

// queue has the holders and the waiters of one key. Queues.mu guards it.
//
// INVARIANT: it has no room for its first waiter, and it exists only while it has a holder.
type queue struct {
	key      string
	window   window
	taken    int
	holders  map[uint64]int // counts them by Turn.keysHash
	waiting  waiters
	progress time.Time   // when a turn ended last whose caller the cache had served
	moved    time.Time   // when a turn began or ended last
	stall    *time.Timer // calls Queues.checkStall
	probes   int         // since the last commit
}

// minStall is how long a key must stand still before its holders count as stuck.
const minStall = 200 * time.Millisecond

func newQueue(key string, places int) *queue {
	return &queue{key: key, window: window{least: places}, holders: make(map[uint64]int)}
}

func (line *queue) hasRoom(t *Turn) bool {
	places := line.window.places()
	if slices.Contains(t.passedUp, line) {
		places++
	}
	if line.holders[t.keysHash] == 0 {
		return len(line.holders) < places
	}
	return line.taken < places
}

// isStalled allows for slow commits, as on a row that many instances write. Each probe that gets stuck too takes a connection,
// so it delays the next one.
func (line *queue) isStalled() bool {
	pause := time.Duration(1+min(line.probes, 4))*minStall - minStall/10
	return time.Since(line.moved) >= max(pause, 2*line.window.last)
}

func (line *queue) take(t *Turn) {
	line.taken++
	line.holders[t.keysHash]++
	line.moved = t.began
	t.places = append(t.places, line)
}

func (line *queue) free(t *Turn) {
	line.taken--
	line.holders[t.keysHash]--
	if line.holders[t.keysHash] == 0 {
		delete(line.holders, t.keysHash)
	}
	line.moved = time.Now()
	if t.progressed {
		line.progress = line.moved
	}
}

// waiters is a heap by arrival, because a turn that comes from another queue keeps its place in the order.
type waiters []*Turn

func (w waiters) Len() int           { return len(w) }
func (w waiters) Less(i, j int) bool { return w[i].arrival < w[j].arrival }

func (w waiters) Swap(i, j int) {
	w[i], w[j] = w[j], w[i]
	w[i].index, w[j].index = i, j
}

func (w *waiters) Push(turn any) {
	t := turn.(*Turn)
	t.index = len(*w)
	*w = append(*w, t)
}

func (w *waiters) Pop() any {
	last := len(*w) - 1
	t := (*w)[last]
	*w = slices.Delete(*w, last, last+1)
	return t
}

func (line *queue) insert(t *Turn) {
	t.waitsIn = line
	heap.Push(&line.waiting, t)
}

func (line *queue) remove(t *Turn) {
	heap.Remove(&line.waiting, t.index)
	t.waitsIn = nil
	if line.progress.After(t.Since) {
		t.Since = line.progress
	}
}
