package watch

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/reply"
)

// Hub has the connections that receive events. Any thread may report an event, also under
// a bucket's lock, and a watcher must never delay it:
//
//  1. Without watchers, a batch of requests costs one atomic load.
//  2. Otherwise the line is copied into the queue of each watcher that wants the kind. One lock is
//     held only for copying. No other lock is taken under it, so it may be taken under any lock.
//  3. A full queue drops lines until the watcher has read it. Then the watcher gets the number of
//     dropped lines.
type Hub struct {
	kinds   atomic.Uint32 // the kinds that any watcher wants
	changed func(kinds Kinds)
	budget  *reply.Budget
	Sent    atomic.Uint64
	Skipped atomic.Uint64

	mu     sync.Mutex
	all    []*Watcher
	events uint64
	line   []byte // scratch
	closed bool
	done   chan struct{} // closed when watchers have to end
}

// Kinds is a set of kinds of events.
type Kinds uint32

// The kinds have memcached's names.
const (
	Fetchers Kinds = 1 << iota
	Mutations
	Evictions
	Deletions
	Conns
)

// watchWords are memcached's names, in its order. Some have no events here. A word may be
// abbreviated; then the first match counts.
var watchWords = []struct {
	word string
	kind Kinds
}{
	{"rawcmds", 0}, {"evictions", Evictions}, {"fetchers", Fetchers},
	{"mutations", Mutations}, {"sysevents", 0}, {"connevents", Conns},
	{"proxyreqs", 0}, {"proxyevents", 0}, {"proxyuser", 0},
	{"deletions", Deletions},
}

// ParseKinds reads the arguments of the command watch.
func ParseKinds(args [][]byte) (kinds Kinds, ok bool) {
	if len(args) == 0 {
		return Fetchers, true
	}
	for _, arg := range args {
		known := false
		for _, w := range watchWords {
			known = protocol.IsWord(arg, w.word)
			if known {
				kinds |= w.kind
				break
			}
		}
		if !known {
			return 0, false
		}
	}
	return kinds, true
}

func (k Kinds) String() string {
	var words []string
	for _, w := range watchWords {
		if k&w.kind != 0 {
			words = append(words, w.word)
		}
	}
	return strings.Join(words, " ")
}

const (
	// maxWatchers and watcherRoom are memcached's.
	maxWatchers = 20
	watcherRoom = 256 << 10 // bytes of lines that are kept for a watcher

	// watcherCost is the memory of a watcher: its queue, and the lines that are being written.
	watcherCost = 2 * watcherRoom
)

// NewHub returns a hub whose watchers count in a budget. changed is called under its lock when a watcher joins or leaves.
func NewHub(b *reply.Budget, changed func(Kinds)) *Hub {
	return &Hub{budget: b, changed: changed, done: make(chan struct{})}
}

// Wanted returns the kinds of events that any watcher wants.
func (h *Hub) Wanted() Kinds { return Kinds(h.kinds.Load()) }

// Notify queues an event for the watchers that want its kind.
func (h *Hub) Notify(kind Kinds, event *protocol.WatchEvent) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events++
	event.GID, event.At = h.events, time.Now()
	h.line = protocol.AppendWatch(h.line[:0], event)
	for _, w := range h.all {
		if w.Kinds&kind != 0 {
			w.add(h.line)
		}
	}
}

// Join adds a watcher. If it is rejected, refusal is memcached's reply.
func (h *Hub) Join(kinds Kinds) (w *Watcher, refusal string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case len(h.all) >= maxWatchers:
		return nil, "WATCHER_TOO_MANY log watcher limit reached\r\n"
	case h.closed || !h.budget.Take(watcherCost):
		return nil, "WATCHER_FAILED failed to add log watcher\r\n"
	}
	w = &Watcher{of: h, Kinds: kinds, ready: make(chan struct{}, 1)}
	h.all = append(h.all, w)
	h.change()
	return w, ""
}

// Leave removes a watcher.
func (h *Hub) Leave(w *Watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.all {
		if h.all[i] == w {
			h.all = append(h.all[:i:i], h.all[i+1:]...)
			h.budget.Add(-watcherCost)
			h.change()
			return
		}
	}
}

func (h *Hub) change() {
	var kinds Kinds
	for _, w := range h.all {
		kinds |= w.Kinds
	}
	h.kinds.Store(uint32(kinds))
	h.changed(kinds)
}

// Close ends all watchers after the lines in their queues, and accepts no more.
func (h *Hub) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.closed = true
		close(h.done)
	}
}

// Done returns a channel that is closed when watchers have to end.
func (h *Hub) Done() <-chan struct{} { return h.done }

// Count returns the number of watchers.
func (h *Hub) Count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.all)
}

// Watcher is the queue of one watcher. The lock of its Hub guards it.
type Watcher struct {
	of      *Hub
	Kinds   Kinds
	queue   []byte
	skipped uint64 // lines dropped after those in the queue
	ended   bool
	ready   chan struct{} // there are new lines, or the end
}

func (w *Watcher) add(line []byte) {
	if w.skipped > 0 || len(w.queue)+len(line) > watcherRoom {
		w.skipped++
		w.of.Skipped.Add(1)
		return
	}
	w.queue = append(w.queue, line...)
	w.of.Sent.Add(1)
	w.wake()
}

func (w *Watcher) wake() {
	select {
	case w.ready <- struct{}{}:
	default:
	}
}

// Next waits for lines and returns them. more is false if they are the last. spare is an unused
// buffer for later lines.
func (w *Watcher) Next(spare []byte) (lines []byte, more bool) {
	for {
		w.of.mu.Lock()
		lines, w.queue, more = w.queue, spare[:0], !w.ended
		skipped := w.skipped
		w.skipped = 0
		w.of.mu.Unlock()
		if skipped > 0 {
			lines = protocol.AppendWatchSkipped(lines, skipped)
		}
		if len(lines) > 0 || !more {
			return lines, more
		}
		spare = lines
		<-w.ready
	}
}

// End lets Next return the remaining lines and no more.
func (w *Watcher) End() {
	w.of.mu.Lock()
	w.ended = true
	w.of.mu.Unlock()
	w.wake()
}

// LastLinesTimeout is how long a watcher may take to read its last lines.
const LastLinesTimeout = time.Second
