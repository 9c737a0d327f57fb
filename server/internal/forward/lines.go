package forward

import (
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// lines has the requests that wait for the takeover of a shard. Only the first of each line tries again, after growing pauses and
// after a new map. A request that ends lets two more go, so the new owner gets no burst. The zero value is ready.
type lines struct {
	mu      sync.Mutex
	byShard map[shard.ID]*line
}

type line struct {
	waiters []waiter
	pause   time.Duration
	timer   *time.Timer
	due     time.Time // of the timer
}

type waiter struct {
	lastTry time.Time
	retry   func()
}

const (
	firstLinePause   = 5 * time.Millisecond
	longestLinePause = 160 * time.Millisecond
	// leastForTry is the time that a last attempt needs for its reply.
	leastForTry = 20 * time.Millisecond
)

// wait calls retry later, in a goroutine of its own. It returns false instead if the deadline comes too soon.
// The caller must call pass when it waits no more.
func (ls *lines) wait(id shard.ID, deadline time.Time, retry func()) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.byShard[id]
	if l == nil {
		l = ls.begin(id)
	}
	w := waiter{deadline.Add(-leastForTry), retry}
	if w.lastTry.Before(l.due) {
		return false
	}
	l.waiters = append(l.waiters, w)
	return true
}

func (ls *lines) begin(id shard.ID) *line {
	l := new(line)
	l.timer = time.AfterFunc(firstLinePause, func() { ls.probe(id, l) })
	l.schedule(firstLinePause)
	if ls.byShard == nil {
		ls.byShard = make(map[shard.ID]*line)
	}
	ls.byShard[id] = l
	return l
}

func (l *line) schedule(pause time.Duration) {
	l.pause, l.due = pause, time.Now().Add(pause)
	l.timer.Reset(pause)
}

// probe lets the first request go, and those whose time ends before the next probe.
func (ls *lines) probe(id shard.ID, l *line) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if len(l.waiters) == 0 {
		l.timer.Stop()
		if ls.byShard[id] == l {
			delete(ls.byShard, id)
		}
		return
	}
	l.schedule(min(2*l.pause, longestLinePause))
	l.release(1)
	l.waiters = slices.DeleteFunc(l.waiters, func(w waiter) bool {
		last := w.lastTry.Before(l.due)
		if last {
			go w.retry()
		}
		return last
	})
}

func (l *line) release(most int) {
	first := l.waiters[:min(most, len(l.waiters))]
	for _, w := range first {
		go w.retry()
	}
	clear(first)
	l.waiters = l.waiters[len(first):]
}

// hurry shortens the pause after a sign that the shard is served again.
func (l *line) hurry() {
	if l.pause > firstLinePause {
		l.schedule(firstLinePause)
	}
}

// pass gives the turn of a request to the next ones.
func (ls *lines) pass(id shard.ID) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if l := ls.byShard[id]; l != nil {
		l.release(2)
		l.hurry()
	}
}

// MapChanged lets the waiting requests try again at once, after each new shard map.
func (n *Node) MapChanged() {
	n.lines.mu.Lock()
	defer n.lines.mu.Unlock()
	for _, l := range n.lines.byShard {
		l.hurry()
	}
}
