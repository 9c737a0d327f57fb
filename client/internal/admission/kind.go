package admission

import (
	"cmp"
	"sync/atomic"
	"time"
)

// Kind has the evidence on one statement, or on one typed cache with cached queries.
type Kind struct {
	policy    *Policy
	name      string
	coldLoads int64
	account   *Account

	ledgers   [3]ledger    // the first is for new keys, and each further one for much costlier keys
	hasCostly atomic.Bool  // some key has left the first ledger
	unpaid    atomic.Int64 // first loads of keys for which no hits have paid, in units of oneLoad
	newTexts  atomic.Int64 // rises with the loads that have a statement that was never seen before

	paidForMarkers atomic.Bool            // in the last load
	lastChanged    atomic.Pointer[string] // the part that has invalidated a value last

	// These select the samples.
	bareRuns      atomic.Int64
	uselessValues atomic.Int64
	bypassedReads atomic.Int64 // since the last sample
	sampledSecond atomic.Int64
}

// ledger has the balance of the keys whose statements take a similar time.
type ledger struct {
	costs
	balance  atomic.Int64 // in the unit of costs
	bypassed atomic.Bool
}

const (
	minBalance = -16 * bareStatement
	maxBalance = 32 * bareStatement
	// wastedWait is the cost of a value that has changed while its reader waited for it. That read is slower than a
	// read without a cache.
	wastedWait = 6 * bareStatement

	oneLoad = 1000
	// Beyond coldLoads, only keys that repeat are cached, and beyond coldFactor times as many, only samples.
	coldFactor = 4

	sampleEvery = 128 // reads
)

// Plan decides once for all keys of a read, because one query loads them.
func (k *Kind) Plan(now time.Time, keys ...string) Plan {
	usual := &k.ledgers[0]
	if !usual.bypassed.Load() && !k.hasCostly.Load() && !usual.sampleDue.Load() && !k.hasUnpaid(k.coldLoads) {
		return Fill
	}
	plan := Bypass
	for _, key := range keys {
		h := k.policy.historyOf(key)
		l := &k.ledgers[h.ledger]
		if !l.bypassed.Load() && k.admits(&h) {
			return k.fillOrMeasure(l)
		}
		if h.has(stored) && l.checkCost.Load() < bareStatement {
			plan = Peek
		}
	}
	if plan == Bypass && k.isSampleDue(now) {
		return Fill
	}
	return plan
}

func (k *Kind) hasUnpaid(loads int64) bool { return k.unpaid.Load() >= loads*oneLoad }

func (k *Kind) addUnpaid(by int64) { adjust(&k.unpaid, by, 0, (coldFactor*k.coldLoads+16)*oneLoad) }

// admits reports whether the allowance for first loads covers a key. A costly key has repeated, and needs none.
func (k *Kind) admits(h *history) bool {
	if h.ledger > 0 || !k.hasUnpaid(k.coldLoads) {
		return true
	}
	if k.hasUnpaid(coldFactor * k.coldLoads) {
		return false
	}
	h.save() // so that it is known if it repeats
	return h.known
}

// fillOrMeasure lets some reads bypass the cache if even hits need a check. Otherwise the checks would be compared for
// ever with the statement's first runs, which include its preparation, or with the runs of a busy moment.
//
// Once the estimates show a loss, the checks go on until the balance shows it too.
func (k *Kind) fillOrMeasure(l *ledger) Plan {
	due := l.sampleDue.Load() && l.sampleDue.Swap(false)
	if due && l.checkCost.Load() <= bareStatement && !k.policy.AlwaysCache {
		return Bypass
	}
	return Fill
}

// isSampleDue selects one bypassed read in sampleEvery, and one in each second.
func (k *Kind) isSampleDue(now time.Time) bool {
	lastSecond := k.sampledSecond.Swap(now.Unix())
	if lastSecond == now.Unix() && k.bypassedReads.Add(1) < sampleEvery {
		return false
	}
	k.bypassedReads.Store(0)
	return true
}

// NoteHit credits the kind with the database time that a hit has saved.
func (k *Kind) NoteHit(key string) {
	k.noteKnownTexts()
	h := k.policy.historyOf(key)
	l := &k.ledgers[h.ledger]
	if h.ledger > 0 {
		k.account.Costly.Add(l.bareTime.Load() - k.account.Bare.Load())
	}
	repaid := min(l.debtOf(&h), bareStatement)
	if repaid > 0 {
		h.marks |= stored
		h.hits++
		h.save()
	}
	if h.ledger == 0 && (!h.has(reloaded) || l.balance.Load() == maxBalance) {
		k.addUnpaid(-oneLoad * bareStatement / l.missCost())
	}
	balance := adjust(&l.balance, bareStatement-repaid, minBalance, maxBalance)
	if balance >= minBalance/2 && l.bypassed.Load() {
		l.bypassed.Store(false)
	}
}

// debtOf returns the part of a value's load for which its hits have not paid.
func (l *ledger) debtOf(h *history) int64 { return max(l.missCost()-int64(h.hits)*bareStatement, 0) }

// NoteLoad charges the kind for a key's former value if its hits have not repaid its load, and begins the account of
// the new value. uncacheable means that the next value of the key cannot be stored either.
func (k *Kind) NoteLoad(key string, filled, uncacheable bool) {
	if k.policy.AlwaysCache {
		return
	}
	h := k.policy.historyOf(key)
	l := &k.ledgers[h.ledger]
	if h.has(stored) {
		k.charge(l, l.debtOf(&h), "")
		h.marks |= reloaded
	}
	h.hits = 0
	h.marks &^= stored | waitedFor
	if filled {
		h.marks |= stored
	}
	if filled || h.known {
		h.save()
	}
	if filled && h.ledger == 0 && !h.has(reloaded) {
		k.addUnpaid(oneLoad)
	}
	paidForMarkers := k.paidForMarkers.Swap(false)
	if !filled && uncacheable && paidForMarkers {
		k.charge(l, max(l.missCost(), bareStatement), "its values cannot be stored")
	}
}

// NoteChange records that a hit was rejected because a part has changed, or the schema if part is empty. waited means
// that the reader had waited for the value's load. That is charged once, however many readers reject the value.
func (k *Kind) NoteChange(key, part string, waited bool) {
	k.lastChanged.Store(new(cmp.Or(part, "the schema")))
	h := k.policy.historyOf(key)
	if waited && !h.has(waitedFor) {
		h.marks |= waitedFor
		h.save()
		k.charge(&k.ledgers[h.ledger], wastedWait, "")
	}
}

// NoteCheck charges the kind for the time of a query that even a hit needs, because its connection may have other
// settings at each use.
func (k *Kind) NoteCheck(key string, d time.Duration) {
	const reason = "each use of a connection must check its settings, which costs more than the hits save"
	l := &k.ledgers[k.policy.historyOf(key).ledger]
	l.addCheck(d)
	k.charge(l, min(l.checkCost.Load(), 3*bareStatement), reason)
}

// charge subtracts a loss from a ledger, and stops caching its keys when the balance is exhausted. Without a reason,
// the last change is to blame.
func (k *Kind) charge(l *ledger, loss int64, reason string) {
	if loss == 0 || k.policy.AlwaysCache {
		return
	}
	balance := adjust(&l.balance, -loss, minBalance, maxBalance)
	if balance > minBalance {
		return
	}
	wasBypassed := l.bypassed.Swap(true)
	if !wasBypassed {
		k.policy.SeldomHits(k.name, cmp.Or(reason, k.blameLastChange()))
	}
}

func (k *Kind) blameLastChange() string {
	part := k.lastChanged.Load()
	if part == nil {
		return "its values end before they are read again"
	}
	return *part + " changes too often"
}

// AddOverhead adds time that the database would not have spent without the cache.
func (k *Kind) AddOverhead(d time.Duration) { k.account.Overhead.Add(int64(d)) }

// NoteSideHit counts a hit of a side key.
func (k *Kind) NoteSideHit() { k.account.SideHits.Add(1) }

// Advise says why the kind is not cached, or misses more often than it must, and how to cure that. An empty text ends
// the advice.
func (k *Kind) Advise(text string) {
	last := k.account.Advice.Load()
	if last == nil || *last != text {
		k.account.Advice.Store(new(text))
	}
}
