package node

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// logPatience is how long a log line may delay the code that logs it, such as an event loop. Usually
	// the line is written within that time, so it is not lost if the process ends right afterwards.
	logPatience = 100 * time.Millisecond
	// maxLogQueue is how many bytes of lines are queued while the reader of the log stalls.
	maxLogQueue = 256 << 10
)

// logWriter writes whole lines in order. If the other side does not read, as with a pipe whose reader
// hangs, lines wait in a queue. When that is full, new lines are dropped and counted until the reader has
// emptied the queue. The dropped lines thus form a single gap, where a line says how many are missing.
type logWriter struct {
	to      io.Writer
	gap     func(lines int) []byte // makes the line for a gap
	dropped atomic.Uint64          // in total

	mu      sync.Mutex
	queue   []*logLine
	size    int           // bytes in the queue
	missing int           // lines dropped in the present gap
	stalled bool          // a line has waited for too long; the next ones do not wait
	written chan struct{} // closed when the queue is empty; nil if it is
}

type logLine struct {
	text    []byte
	written chan struct{}
}

// Write returns when the line is written, or after logPatience. It never fails.
func (w *logWriter) Write(text []byte) (int, error) {
	if l := w.add(text); l != nil && !waitFor(l.written, logPatience) {
		w.mu.Lock()
		w.stalled = w.written != nil
		w.mu.Unlock()
	}
	return len(text), nil
}

// add returns the line, or nil if it need not be waited for.
func (w *logWriter) add(text []byte) *logLine {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.missing > 0 || w.size+len(text) > maxLogQueue {
		w.missing++
		w.dropped.Add(1)
		return nil
	}
	l := w.put(slices.Clone(text))
	if w.written == nil {
		w.written = make(chan struct{})
		go w.writeQueue()
	}
	if w.stalled {
		return nil
	}
	return l
}

func (w *logWriter) put(text []byte) *logLine {
	l := &logLine{text, make(chan struct{})}
	w.queue = append(w.queue, l)
	w.size += len(text)
	return l
}

func (w *logWriter) writeQueue() {
	for l := w.next(nil); l != nil; l = w.next(l) {
		if _, err := w.to.Write(l.text); err != nil {
			w.dropped.Add(1) // the reader is gone, or the disk is full
		}
		close(l.written)
	}
}

// next removes a line that was written and returns the next one, or nil if there is none.
func (w *logWriter) next(done *logLine) *logLine {
	w.mu.Lock()
	defer w.mu.Unlock()
	if done != nil {
		w.queue[0] = nil
		w.queue = w.queue[1:]
		w.size -= len(done.text)
	}
	if len(w.queue) == 0 && w.missing > 0 {
		w.put(w.gap(w.missing))
		w.missing = 0
	}
	if len(w.queue) > 0 {
		return w.queue[0]
	}
	w.queue, w.stalled = nil, false
	close(w.written)
	w.written = nil
	return nil
}

// flush waits until all lines are written, for at most patience.
func (w *logWriter) flush(patience time.Duration) {
	w.mu.Lock()
	written := w.written
	w.mu.Unlock()
	if written != nil {
		waitFor(written, patience)
	}
}

// waitFor reports whether done was closed in time.
func waitFor(done <-chan struct{}, patience time.Duration) bool {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}
