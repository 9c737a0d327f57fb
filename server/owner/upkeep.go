package owner

import "sync"

// upkeep is the work on the store that no command waits for. One goroutine does it, as a chore. Each round frees the void values of
// one bucket, and then balances the memory. That must not wait for all sweeps, which never end while flushes are frequent.
//
// The lock is taken after a bucket's.
type upkeep struct {
	sync.Mutex
	sweeps  []*bucket
	asked   bool
	running bool
}

// leastSwept is the size of a partition's values from which a walk over its index is worth while.
const leastSwept = 16 << 10

// sweepSoon asks for a walk over a bucket, which is locked.
func (w *Owner) sweepSoon(b *bucket) {
	b.mu.voidings++
	if b.mu.sweepDue || b.mu.part.Live() < leastSwept {
		return
	}
	b.mu.sweepDue = true
	w.upkeep.Lock()
	defer w.upkeep.Unlock()
	w.upkeep.sweeps = append(w.upkeep.sweeps, b)
	w.startUpkeep()
}

// balanceSoon asks for a call of balance.
func (w *Owner) balanceSoon() {
	w.upkeep.Lock()
	defer w.upkeep.Unlock()
	w.startUpkeep()
}

// startUpkeep asks for another round, and starts the goroutine unless it runs. upkeep is locked.
func (w *Owner) startUpkeep() {
	u := &w.upkeep
	u.asked = true
	if u.running {
		return
	}
	u.running = true
	go func() {
		var work chore
		for b, more := u.next(); more; b, more = u.next() {
			if b != nil {
				w.sweepFlushed(b, &work)
			}
			w.balance(&work)
		}
	}()
}

// next returns the bucket to sweep in the next round, or nil. After false the goroutine must end.
func (u *upkeep) next() (b *bucket, more bool) {
	u.Lock()
	defer u.Unlock()
	u.running, u.asked = u.asked || len(u.sweeps) > 0, false
	if len(u.sweeps) > 0 {
		b, u.sweeps = u.sweeps[0], u.sweeps[1:]
	}
	return b, u.running
}
