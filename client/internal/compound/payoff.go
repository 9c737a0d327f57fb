package compound

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/warning"
)

// payoff decides whether a kind of cached queries is worth caching. A hit saves the database the bare statement, and a miss costs it more than
// that; Costs has both. While the balance is negative, the kind runs directly. A sample of its reads still fills the cache, and what becomes of
// those values shows when caching pays again, for one key as for millions.
//
// One change that ends many values is no evidence. So the first hits of a value pay for its load, and the balance gets only the difference, at
// the end of the value's life. A cold cache is no evidence either, so the first loads of keys have an allowance.
type payoff struct {
	coldLoads int64

	balance  atomic.Int64 // in the unit of Costs
	unpaid   atomic.Int64 // first loads of keys for which no hits have paid, in thousandths
	newTexts atomic.Int64 // rises with loads that have a statement that was never seen before
	direct   atomic.Bool
	tracked  atomic.Bool            // the last load has paid for markers
	changed  atomic.Pointer[string] // the part that has ended a value last

	wasted  atomic.Int64 // counts the values that had no hit
	skipped atomic.Int64 // reads since the last sample
	sampled atomic.Int64 // the time of that sample, in seconds
}

const (
	minBalance, maxBalance = -16 * bareStatement, 32 * bareStatement
	oneLoad                = 1000 // in payoff.unpaid
	// Beyond coldLoads, only keys that repeat are cached, and beyond coldFactor times as many only samples.
	coldFactor = 4
	// wastedWait is the cost of a value that has changed while its reader waited for it, which makes that read slower than without a cache.
	wastedWait = 6 * bareStatement

	sampleEvery = 128 // reads; and one each second
	maxNewTexts = 16
)

// Plan says how a read uses the cache.
type Plan uint8

const (
	Undecided Plan = iota
	Fill           // as usual
	Peek           // it takes a hit, but loads directly after a miss
	Bypass         // it does not ask the cache
)

// adjust writes nothing at a limit, where every hit of a healthy kind finds the counter. Concurrent changes may be lost.
func adjust(n *atomic.Int64, by, low, high int64) int64 {
	before := n.Load()
	after := min(max(before+by, low), high)
	if after != before {
		n.Store(after)
	}
	return after
}

// lifeTable remembers the keys that were read last. An entry has a hash of the key in its high half, and the following bits.
type lifeTable [1 << 15]atomic.Uint64

const (
	lifeHits     = 1<<8 - 1 // the hits that have paid for the value
	lifeStored   = 1 << 8   // the cache probably has a value
	lifeReloaded = 1 << 9   // it is not the key's first value
	lifeWaited   = 1 << 10  // wastedWait was charged for it
	lifeTag      = (1<<32 - 1) << 32
)

var keySeed = maphash.MakeSeed()

// lifeOf returns the entry of a key, and its content. For an unknown key, the content has only the hash.
func (k *Kind) lifeOf(key string) (entry *atomic.Uint64, life uint64, known bool) {
	table, hash := k.Checker.lives(), maphash.String(keySeed, key)
	entry = &table[hash%uint64(len(table))]
	if life := entry.Load(); life&lifeTag == hash&lifeTag {
		return entry, life, true
	}
	return entry, hash & lifeTag, false
}

// Plan decides once for all keys of a read, because one query loads them.
func (k *Kind) Plan(ctx context.Context, keys ...string) Plan {
	direct, unpaid := k.direct.Load(), k.unpaid.Load()/oneLoad
	if !direct && unpaid < k.coldLoads {
		return Fill
	}
	if outer := RecorderOf(ctx); outer != nil && !outer.Direct { // each part of a cached value must be cached too
		return Fill
	}
	takesRepeats, plan := !direct && unpaid < coldFactor*k.coldLoads, Bypass
	for _, key := range keys {
		switch entry, life, known := k.lifeOf(key); {
		case takesRepeats && known:
			return Fill
		case takesRepeats:
			entry.Store(life)
		case life&lifeStored != 0 && k.check.Load() < bareStatement:
			plan = Peek
		}
	}
	if plan == Bypass && k.isSampleDue() {
		return Fill
	}
	return plan
}

func (k *Kind) isSampleDue() bool {
	now := time.Now().Unix()
	if k.sampled.Swap(now) == now && k.skipped.Add(1) < sampleEvery {
		return false
	}
	k.skipped.Store(0)
	return true
}

// samplesBareCost reports whether a load runs directly, to measure that. It takes only keys whose last value had no hit, so that it hardly costs one.
func (k *Kind) samplesBareCost(key string) bool {
	if !k.hasQueries.Load() || k.slow.Load() || k.direct.Load() || k.Checker.AlwaysCache {
		return false
	}
	_, life, _ := k.lifeOf(key)
	return life&(lifeStored|lifeHits) == lifeStored && k.wasted.Add(1)%8 == 0
}

// NoteHit follows each hit.
func (k *Kind) NoteHit(key string) {
	if !k.hasQueries.Load() {
		return
	}
	k.NoteKnownTexts()
	entry, life, _ := k.lifeOf(key)
	cost := k.missCost()
	owed := min(max(cost-int64(life&lifeHits)*bareStatement, 0), bareStatement)
	if owed > 0 {
		entry.Store(life | lifeStored + 1)
	}
	if life&lifeReloaded == 0 || k.balance.Load() == maxBalance {
		k.addUnpaid(-oneLoad * bareStatement / cost)
	}
	if adjust(&k.balance, bareStatement-owed, minBalance, maxBalance) >= minBalance/2 && k.direct.Load() {
		k.direct.Store(false)
	}
}

// NoteLoad follows each load. uncacheable means that the next value of the key cannot be stored either.
func (k *Kind) NoteLoad(key string, stored, uncacheable bool) {
	if !k.hasQueries.Load() || k.Checker.AlwaysCache {
		return
	}
	entry, life, known := k.lifeOf(key)
	next, tracked := life&(lifeTag|lifeReloaded), k.tracked.Swap(false)
	if life&lifeStored != 0 {
		next |= lifeReloaded
		k.charge(k.missCost()-int64(life&lifeHits)*bareStatement, "")
	}
	switch {
	case stored && next&lifeReloaded == 0:
		k.addUnpaid(oneLoad)
		fallthrough
	case stored:
		next |= lifeStored
	case tracked && uncacheable:
		k.charge(max(k.missCost(), bareStatement), "its values cannot be stored")
	}
	if known || stored {
		entry.Store(next)
	}
}

// NoteCheck takes the time of a query that even a hit needs, because its connection may have other settings at each use.
func (k *Kind) NoteCheck(d time.Duration) {
	k.noteCheck(d)
	k.charge(min(k.check.Load(), 3*bareStatement), "each use of a connection must check its settings, which costs more than the hits save")
}

// noteChange counts a wasted wait once, however many readers reject the value.
func (k *Kind) noteChange(h *Hit) {
	k.changed.Store(new(cmp.Or(h.Part, "the schema")))
	if entry, life, _ := k.lifeOf(h.Key); h.Waited && entry.Swap(life|lifeWaited) != life|lifeWaited {
		k.charge(wastedWait, "")
	}
}

func (k *Kind) addUnpaid(by int64) { adjust(&k.unpaid, by, 0, (coldFactor*k.coldLoads+16)*oneLoad) }

// charge takes a loss. Without a reason, the last change is to blame.
func (k *Kind) charge(loss int64, why string) {
	if loss <= 0 || k.Checker.AlwaysCache || adjust(&k.balance, -loss, minBalance, maxBalance) > minBalance || k.direct.Swap(true) {
		return
	}
	if part := k.changed.Load(); why == "" && part != nil {
		why = *part + " changes too often"
	}
	why = cmp.Or(why, "its values end before they are read again")
	_ = k.Checker.Warnings.Warn(warning.SeldomHits, k.Name, errors.New(why)) // the program is correct, so even a strict client goes on
}

// AdmitNewText reports whether a load may derive a statement at first sight, which costs as much as some dozen misses.
func (k *Kind) AdmitNewText() bool {
	if adjust(&k.newTexts, 1, 0, maxNewTexts+1) <= maxNewTexts {
		return true
	}
	_ = k.Checker.Warnings.Warn(warning.NewTexts, k.Name, errors.New("a statement is now cached only once its text repeats"))
	return false
}

// NoteKnownTexts is called for a read that has needed no derivation.
func (k *Kind) NoteKnownTexts() { adjust(&k.newTexts, -1, 0, maxNewTexts+1) }
