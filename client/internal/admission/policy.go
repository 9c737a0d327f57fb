// Package admission decides whether a kind of cached queries is worth caching. It reads no clock and sends no request:
// its callers report hits, loads and their times, and ask for a Plan before each read.
//
// A hit saves the database the bare statement, and a miss costs it more than that statement. A ledger has the balance
// of both. While the balance is negative, the kind bypasses the cache. A sample of its reads still fills the cache, and
// what becomes of those values shows when caching pays again.
//
// Three things are no evidence against a kind:
//
//   - One change that invalidates many values. So the first hits of a value pay for its load, and the ledger gets only
//     the difference, when the value is loaded again.
//   - A cold cache. So the first loads of keys have an allowance.
//   - The misses of much cheaper keys, such as those of a small tenant. So costly keys have ledgers of their own.
//
// All types are safe for concurrent use. Hits take no lock, so concurrent changes of a counter may be lost.
package admission

import (
	"sync"
	"sync/atomic"
)

// Policy is what the kinds of one client share.
type Policy struct {
	// SeldomHits is called when a kind begins to bypass the cache.
	SeldomHits func(kind, reason string)
	// AlwaysCache is for tests of coherence, which write so often that no query would be worth caching. Their reads also wait for a busy node.
	AlwaysCache bool

	makeHistories sync.Once
	histories     *historyTable
}

// NewKind returns a new Kind. It caches about coldLoads keys even if none of them gets a hit. After that, it caches only keys that
// are read repeatedly.
func (p *Policy) NewKind(name string, coldLoads int64, account *Account) *Kind {
	return &Kind{policy: p, name: name, coldLoads: coldLoads, account: account}
}

// Account has what the statistics need of a kind. Its times are in nanoseconds.
type Account struct {
	Bare     atomic.Int64 // what a hit saves; 0 if it is unknown
	Costly   atomic.Int64 // what the hits of costly keys have saved beyond Bare
	Overhead atomic.Int64 // what the cache has cost the database so far

	SideHits atomic.Uint64          // see client.KindStats
	Advice   atomic.Pointer[string] // see client.KindStats
}

// Plan says how a read uses the cache.
type Plan uint8

// The plans.
const (
	Undecided Plan = iota
	Fill           // as usual
	Peek           // it takes a hit, but loads directly after a miss
	Bypass         // it does not ask the cache
)

// adjust adds to a counter within limits, and returns the result. It writes nothing at a limit, where every hit of a
// healthy kind finds the counter.
func adjust(counter *atomic.Int64, by, low, high int64) int64 {
	before := counter.Load()
	after := min(max(before+by, low), high)
	if after != before {
		counter.Store(after)
	}
	return after
}
