package holders

import (
	"sync/atomic"
	"time"
)

// Recall lasts until no holder can use its copies of some keys any more. A nil Recall is over.
type Recall struct {
	end  time.Duration // of the last lease that it waits for
	left atomic.Int32  // holders; it changes under the table's lock
	then []func()
}

// End returns the latest time at which a holder may still use a recalled copy, or 0 if none can any more.
func (r *Recall) End() time.Duration {
	if r.over() {
		return 0
	}
	return r.end
}

func (r *Recall) over() bool { return r == nil || r.left.Load() == 0 }

// wait is one holder's part in a Recall.
type wait struct {
	recall       *Recall
	position     uint64
	since, until time.Duration
	paused       time.Duration // pauses.total at its beginning
}

// await lets a recall wait for all notices that a holder has so far.
func (t *Table) await(r *Recall, h *holder, now time.Duration) {
	const greeting = 1 // the first notice, without which a holder has no lease
	if h.leaseEnd <= now || h.end == max(h.acknowledged, greeting) {
		return
	}
	t.deliverSoon(h)
	if n := len(h.waits); n == 0 {
		h.timer.Reset(h.leaseEnd - now)
	} else if last := &h.waits[n-1]; last.recall == r {
		last.position = h.end
		return
	}
	h.waits = append(h.waits, wait{recall: r, position: h.end, since: now, until: h.leaseEnd, paused: t.pauses.begin(now)})
	r.end = max(r.end, h.leaseEnd)
	r.left.Add(1)
}

// endWaits ends the waits whose notices are acknowledged, or whose leases are over.
func (t *Table) endWaits(h *holder) {
	now := t.config.Clock()
	for ; len(h.waits) > 0; h.waits = h.waits[1:] {
		w := h.waits[0]
		if w.position > h.acknowledged && w.until > now {
			h.timer.Reset(w.until - now)
			return
		}
		paused := t.pauses.end(now, w.paused)
		if h.debt.charge(w.since+paused, min(now, w.until)) {
			t.counts.Late++
		}
		if w.recall.left.Add(-1) == 0 {
			t.due = append(t.due, w.recall.then...)
			w.recall.then = nil
		}
	}
	h.waits = nil
	h.timer.Stop()
}

// Restart recalls all copies of the holders that may have a key with a flushed prefix. It also waits for earlier notices:
//
//	1 A flush restarts C, and waits. 2 A second flush finds that C has no copies, and returns. 3 C reads its copy.
func (t *Table) Restart(prefix string) *Recall {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.config.Clock()
	r := new(Recall)
	for h := range t.all {
		if h.scope.mayHave(prefix) {
			h.restart()
		}
		t.await(r, h, now)
	}
	return r
}

// After calls f when some recalls are over, perhaps at once. f must not block.
func (t *Table) After(recalls []*Recall, f func()) {
	t.mu.Lock()
	defer t.unlock()
	for i, r := range recalls {
		if !r.over() {
			r.then = append(r.then, func() { t.After(recalls[i+1:], f) })
			return
		}
	}
	t.due = append(t.due, f)
}
