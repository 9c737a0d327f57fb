package client

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// KindStats has the reads of one kind of value. Each key of each call counts once.
type KindStats struct {
	Reads     uint64
	Hits      uint64               // the part of Reads that waited for no loader
	Misses    map[MissCause]uint64 // the other reads
	Changed   map[string]uint64    // the misses with MissChanged, by ReadEvent.Part. After 32 parts, further ones count as "other"
	Loads     uint64               // the part of Reads whose own loader ran
	LoadTime  time.Duration        // of those loads
	Saved     time.Duration        // an estimate: each hit counts with the mean time of the loads so far
	Statement string               // of a kind of sqlcache.Connector, without its literals and comments
}

// These limit the memory, and the series of metrics, of a program that makes its names from data.
const (
	maxKinds, maxChanged = 500, 32
	otherName            = "other"
)

// kindTable has the counters of all kinds.
type kindTable struct {
	byName sync.Map // of *kindCounters
	size   atomic.Int32
}

type kindCounters struct {
	hits     atomic.Uint64
	copyHits stripedCounter

	mu     sync.Mutex
	misses KindStats // its Hits are those that Saved has so far
}

func (t *kindTable) of(kind string) *kindCounters {
	found, known := t.byName.Load(kind)
	switch {
	case known:
	case t.size.Load() >= maxKinds && kind != otherName:
		return t.of(otherName)
	default:
		t.size.Add(1)
		found, _ = t.byName.LoadOrStore(kind, &kindCounters{misses: KindStats{Misses: map[MissCause]uint64{}, Changed: map[string]uint64{}}})
	}
	return found.(*kindCounters)
}

func (t *kindTable) describe(kind, statement string) {
	k := t.of(kind)
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, own := t.byName.Load(kind); own {
		k.misses.Statement = statement
	}
}

func (k *kindCounters) add(e *ReadEvent) {
	keys := uint64(e.Keys)
	if e.Cause == "" {
		k.hits.Add(keys)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	s := &k.misses
	s.Reads += keys
	s.Misses[e.Cause] += keys
	if e.Load > 0 {
		s.Loads, s.LoadTime = s.Loads+keys, s.LoadTime+e.Load
	}
	switch {
	case e.Part == "":
	case s.Changed[e.Part] == 0 && len(s.Changed) >= maxChanged:
		s.Changed[otherName] += keys
	default:
		s.Changed[e.Part] += keys
	}
}

// stats returns a nil map if there is no kind.
func (t *kindTable) stats() (all map[string]KindStats, copyHits uint64) {
	for name, found := range t.byName.Range {
		k := found.(*kindCounters)
		k.mu.Lock()
		copies := k.copyHits.sum()
		hits := k.hits.Load() + copies
		k.misses.Saved += k.misses.LoadTime / time.Duration(max(k.misses.Loads, 1)) * time.Duration(hits-k.misses.Hits)
		k.misses.Hits = hits
		s := k.misses
		s.Misses, s.Changed = maps.Clone(s.Misses), maps.Clone(s.Changed)
		k.mu.Unlock()
		s.Reads += s.Hits
		if all == nil {
			all = make(map[string]KindStats)
		}
		all[name.(string)], copyHits = s, copyHits+copies
	}
	return all, copyHits
}
