package owner

import "sync"

// upkeep is the work on the store that no command waits for. One goroutine does it, as a chore: it frees the void values of the
// buckets that need it, and then balances the memory, so that no valid value is evicted in place of those.
//
// The lock is taken after a bucket's.
type upkeep struct {
	sync.Mutex
	sweeps  []*bucket
	balance bool
	running bool
}

// leastSwept is the size of a partition's values from which a walk over its index is worth while.
const leastSwept = 16 << 10

// sweepSoon asks for a walk over a bucket, which is locked.
func (w *Owner) sweepSoon(b *bucket) {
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

// startUpkeep asks for a balance after the sweeps, and starts the goroutine unless it runs. upkeep is locked.
func (w *Owner) startUpkeep() {
	u := &w.upkeep
	u.balance = true
	if u.running {
		return
	}
	u.running = true
	go func() {
		var work chore
		for b, more := u.next(); more; b, more = u.next() {
			if b != nil {
				w.sweepFlushed(b, &work)
			} else {
				w.balance(&work)
			}
		}
	}()
}

// next returns the next bucket to sweep, or nil if it is time to balance. After false the goroutine must end.
func (u *upkeep) next() (b *bucket, more bool) {
	u.Lock()
	defer u.Unlock()
	switch {
	case len(u.sweeps) > 0:
		b, u.sweeps = u.sweeps[0], u.sweeps[1:]
	case u.balance:
		u.balance = false
	default:
		u.running = false
	}
	return b, u.running
}
