package holders

import (
	"math"
	"time"
)

const sweepEvery = 5 * time.Second

// second is a time in whole seconds.
type second uint32

func secondOf(t time.Duration) second { return second(t / time.Second) }

// Sweep forgets the entries of a shard that no live copy can need. It is called under the lock of the shard's bucket.
//
// INVARIANT: an entry goes without a recall only if all its copies have ended, or all its holders have lost their seats. Such a holder has
// no lease, and gets its next one only with the recall of all its copies.
func (t *Table) Sweep(k *Keys) {
	if k.entries.len() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(k)
}

func (t *Table) sweep(k *Keys) {
	now, anyLeft := secondOf(t.config.Clock()), k.departed != t.departed
	if now < k.firstEnd && !anyLeft {
		return
	}
	k.firstEnd, k.departed = math.MaxUint32, t.departed
	for hash, seats := range k.entries.first {
		if seats.end > now && (!anyLeft || t.isHeld(k.entries.get(hash))) {
			k.firstEnd = min(k.firstEnd, seats.end)
			continue
		}
		e := k.entries.take(hash)
		t.addBytes(-e.bytes())
	}
	k.entries.shrink()
}

func (t *Table) isHeld(e entry) bool {
	for range t.holdersOf(e) {
		return true
	}
	return false
}

func (t *Table) sweepSoon() {
	if !t.sweeping && t.config.Sweep != nil {
		t.sweeping = true
		time.AfterFunc(sweepEvery, t.sweepAll)
	}
}

// sweepAll removes the silent holders and their entries. It also gives back the memory that the table no longer needs.
func (t *Table) sweepAll() {
	t.mu.Lock()
	t.removeSilentSince(t.config.Clock() - idleLife)
	t.mu.Unlock()

	t.config.Sweep()

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bytes() < t.reserved {
		t.reserve()
	}
	t.sweeping = false
	if t.keyBytes > 0 {
		t.sweepSoon()
	}
}
