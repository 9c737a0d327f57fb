package admission

import (
	"context"
	"sync/atomic"
	"time"
)

// Meter measures one call of a loader.
type Meter struct {
	// Direct means that the result is not worth caching, so the loader should skip all that only serves the cache.
	Direct bool

	kind         *Kind
	hasMarkers   atomic.Bool
	statements   atomic.Int64 // in nanoseconds
	preparations atomic.Int64
}

type meterKey struct{}

// StartLoad returns the context for a loader, with its Meter.
func (k *Kind) StartLoad(ctx context.Context, direct bool) (context.Context, *Meter) {
	m := &Meter{Direct: direct, kind: k}
	return context.WithValue(ctx, meterKey{}, m), m
}

// MeterOf returns the Meter of the calling loader, or nil.
func MeterOf(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}

// AddStatement adds the time of a statement of the program.
func (m *Meter) AddStatement(d time.Duration) { m.statements.Add(int64(d)) }

// AddPreparation adds the time of a statement that only the cache needs.
func (m *Meter) AddPreparation(d time.Duration) { m.preparations.Add(int64(d)) }

// NoteMarkers says that the loader has done the work for the cache.
func (m *Meter) NoteMarkers() {
	m.hasMarkers.Store(true)
	m.kind.paidForMarkers.Store(true)
}

// Finish passes the measured times of a successful load of the keys on to their kind.
func (m *Meter) Finish(keys []string) {
	count := time.Duration(len(keys))
	statements := time.Duration(m.statements.Load()) / count
	if statements == 0 {
		return
	}
	var key string // a batch does not show which of its keys is costly
	if count == 1 {
		key = keys[0]
	}
	k := m.kind
	if !m.hasMarkers.Load() {
		k.NoteBare(key, statements)
		return
	}
	preparations := time.Duration(m.preparations.Load()) / count
	extra := k.classify(key, statements).addGuarded(statements, preparations)
	k.AddOverhead(extra * count)
	k.account.Bare.Store(k.ledgers[0].bareTime.Load())
}

const maxNewTexts = 16

// AdmitNewText reports whether the loader may derive a statement at first sight, which costs some dozen misses.
func (m *Meter) AdmitNewText() bool {
	return adjust(&m.kind.newTexts, 1, 0, maxNewTexts+1) <= maxNewTexts
}

// NoteKnownTexts says that the loader has needed no derivation.
func (m *Meter) NoteKnownTexts() { m.kind.noteKnownTexts() }

func (k *Kind) noteKnownTexts() { adjust(&k.newTexts, -1, 0, maxNewTexts+1) }

// WantsDirectLoad reports whether a load should skip the cache, to measure the bare time. It selects only keys whose
// last value had no hit, so it hardly costs a hit.
func (k *Kind) WantsDirectLoad(key string) bool {
	h := k.policy.historyOf(key)
	l := &k.ledgers[h.ledger]
	if !h.has(stored) || h.hits > 0 || l.isSlow() || l.bypassed.Load() || k.policy.AlwaysCache {
		return false
	}
	return k.uselessValues.Add(1)%8 == 0
}

// WantsBare reports whether a statement that bypasses the cache should be timed up to its last row, for NoteBare.
// The key may be empty.
func (k *Kind) WantsBare(key string) bool {
	if k.hasCostly.Load() && k.policy.historyOf(key).ledger > 0 { // it may have become cheap again
		return true
	}
	runs := k.bareRuns.Add(1)
	return runs <= sampleCount || runs%8 == 0 || k.ledgers[0].checkCost.Load() != 0 && !k.ledgers[0].bypassed.Load()
}

// NoteBare records how long a statement has taken without the cache. The key may be empty.
func (k *Kind) NoteBare(key string, d time.Duration) {
	k.classify(key, d).addBare(d)
	k.account.Bare.Store(k.ledgers[0].bareTime.Load())
}

// NoteBypass records the time until the first row of a statement that has bypassed the cache. It only serves to find costly keys.
func (k *Kind) NoteBypass(key string, d time.Duration) {
	if !k.ledgers[0].fits(d) {
		k.NoteBare(key, d)
	}
}

// classify moves a key to the ledger that fits the time of its run, and returns the key's ledger. A key needs two slow
// runs in a row to count as costly, because one run may have waited for a lock.
func (k *Kind) classify(key string, d time.Duration) *ledger {
	if key == "" {
		return &k.ledgers[0]
	}
	fitting := uint8(0)
	for int(fitting) < len(k.ledgers)-1 && !k.ledgers[fitting].fits(d) {
		fitting++
	}
	h := k.policy.historyOf(key)
	before := h
	if fitting > h.ledger && !h.has(ranSlowly) {
		h.marks |= ranSlowly
	} else {
		h.marks &^= ranSlowly
		h.ledger = fitting
	}
	if h != before {
		h.save()
	}
	if h.ledger > 0 {
		k.hasCostly.Store(true)
	}
	return &k.ledgers[h.ledger]
}

// BareTime returns a cautious estimate of a key's statement without the cache. guarded is the time of the same statement
// in the load that has just run, or 0.
func (k *Kind) BareTime(key string, guarded time.Duration) time.Duration {
	l := &k.ledgers[0]
	if k.hasCostly.Load() {
		l = &k.ledgers[k.policy.historyOf(key).ledger]
	}
	usual := time.Duration(l.quickTime.Load())
	if guarded == 0 {
		return usual
	}
	return min(max(usual, guarded-maxGuardTime), guarded)
}

// StatementTime returns the sum of AddStatement so far.
func (m *Meter) StatementTime() time.Duration { return time.Duration(m.statements.Load()) }
