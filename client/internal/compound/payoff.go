package compound

import (
	"cmp"
	"errors"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/checksum"
)

// payoff decides whether a kind of cached queries is worth caching. A miss costs the database more than the bare statement, so below about 30 %
// hits the kind runs directly. Its reads still look into the cache, and a sample of them still fills it. What becomes of those values shows
// when caching pays again, for one key as for millions.
//
// A cold cache is no evidence, and neither is one change that ends many values. A load counts as wasted only if its value cannot be stored, or
// has changed before its first hit.
type payoff struct {
	coldLoads int32

	waste    atomic.Int32 // rises with wasted loads, and falls with hits
	unread   atomic.Int32 // the same for all stored values. At coldLoads the keys do not seem to repeat
	newTexts atomic.Int32 // the same for loads with a statement that was never seen before
	direct   atomic.Bool
	tracked  atomic.Bool // the last load has paid for markers

	skipped atomic.Int32 // misses since the last sample
	sampled atomic.Int64 // its time, in seconds
}

const (
	// At 30 % hits, half of the reads are a miss after a miss. These two weights then balance.
	wastedLoad, hitCredit = 3, 5
	// wastedWait is for a value that has changed while its reader waited for it, which makes that read slower than without a cache.
	wastedWait         = 6 * wastedLoad
	minWaste, maxWaste = -32 * wastedLoad, 16 * wastedLoad

	sampleEvery = 32 // misses; and one each second
	maxNewTexts = 16
)

// adjust writes nothing at a limit, where every hit of a healthy kind finds the counter. Concurrent changes may be lost.
func adjust(n *atomic.Int32, by, low, high int32) int32 {
	before := n.Load()
	after := min(max(before+by, low), high)
	if after != before {
		n.Store(after)
	}
	return after
}

// missTable remembers the keys whose last read was a miss. An entry has a hash of the key in its high half, and in the low half one of the last
// value that was found changed.
type missTable [1 << 15]atomic.Uint64

const lowHalf = 1<<32 - 1

var keySeed = maphash.MakeSeed()

func (k *Kind) lastMiss(key string) (entry *atomic.Uint64, tag uint64, missed bool) {
	table, hash := k.checker.misses(), maphash.String(keySeed, key)
	entry, tag = &table[hash%uint64(len(table))], hash&^lowHalf
	return entry, tag, entry.Load()&^lowHalf == tag
}

func (k *Kind) sparing() bool { return k.direct.Load() || k.unread.Load() == k.coldLoads }

// admit reports whether a miss of a sparing kind is cached.
func (k *Kind) admit(key string) bool {
	if _, _, repeats := k.lastMiss(key); repeats && !k.direct.Load() {
		return true
	}
	now := time.Now().Unix()
	if k.sampled.Swap(now) == now && k.skipped.Add(1) < sampleEvery {
		return false
	}
	k.skipped.Store(0)
	return true
}

func (k *Kind) noteHit(key string) {
	if entry, _, missed := k.lastMiss(key); missed {
		entry.Store(0)
	}
	adjust(&k.unread, -3, 0, k.coldLoads)
	k.NoteKnownTexts()
	if adjust(&k.waste, -hitCredit, minWaste, maxWaste) <= maxWaste/2 && k.direct.Load() {
		k.direct.Store(false)
	}
}

func (k *Kind) noteLoad(key string, stored bool) {
	if entry, tag, missed := k.lastMiss(key); !missed {
		entry.Store(tag)
	}
	tracked := k.tracked.Swap(false)
	if stored {
		adjust(&k.unread, 1, 0, k.coldLoads)
	} else if tracked && k.checker.client.Uncacheable(key) {
		k.noteWaste(wastedLoad, "its values cannot be stored")
	}
}

// noteChange counts a value once, however many readers reject it.
func (k *Kind) noteChange(h *hook.Hit) {
	entry, tag, missed := k.lastMiss(h.Key)
	tag |= checksum.Of(h.Flags, h.Data) & lowHalf
	why := cmp.Or(h.Part, "the schema") + " changes too often"
	switch {
	case entry.Swap(tag) == tag:
	case h.Waited:
		k.noteWaste(wastedWait, why)
	case missed:
		k.noteWaste(wastedLoad, why)
	}
}

func (k *Kind) noteWaste(weight int32, why string) {
	if adjust(&k.waste, weight, minWaste, maxWaste) == maxWaste && !k.direct.Swap(true) {
		_ = k.checker.client.Warnings().Warn(warning.SeldomHits, k.Name, errors.New(why)) // the program is correct, so even a strict client goes on
	}
}

// AdmitNewText reports whether a load may derive a statement at first sight, which costs as much as some dozen misses.
func (k *Kind) AdmitNewText() bool {
	if adjust(&k.newTexts, 1, 0, maxNewTexts+1) <= maxNewTexts {
		return true
	}
	_ = k.checker.client.Warnings().Warn(warning.NewTexts, k.Name, errors.New("a statement is now cached only once its text repeats"))
	return false
}

// NoteKnownTexts is called for a read that has needed no derivation.
func (k *Kind) NoteKnownTexts() { adjust(&k.newTexts, -1, 0, maxNewTexts+1) }
