package plain

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/protocol"
)

// Counts has the fields of client.StoreStats.
type Counts struct{ Hits, Misses, Writes, Conflicts, Errors, Unknown uint64 }

// These limit the memory, and the series of metrics, of a program that makes its names from data.
const maxStores, otherName = 500, "other"

type counters struct{ hits, misses, writes, conflicts, errors, unknown atomic.Uint64 }

func (s *counters) add(verb protocol.Verb, code protocol.Code, err error) {
	switch {
	case errors.Is(err, ErrOutcomeUnknown):
		s.unknown.Add(1)
	case err != nil:
		s.errors.Add(1)
	case code == protocol.CodeEN:
		s.misses.Add(1)
	case verb == protocol.VerbMG:
		s.hits.Add(1)
	case code == protocol.CodeHD, code == protocol.CodeVA, verb == protocol.VerbMD && code == protocol.CodeNF:
		s.writes.Add(1)
	default:
		s.conflicts.Add(1)
	}
}

func (s *counters) load() Counts {
	return Counts{s.hits.Load(), s.misses.Load(), s.writes.Load(), s.conflicts.Load(), s.errors.Load(), s.unknown.Load()}
}

// storeTable has the counters of all stores.
type storeTable struct {
	mu     sync.Mutex
	byName map[string]*counters
}

func (t *storeTable) of(name string) *counters {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byName == nil {
		t.byName = make(map[string]*counters)
	}
	if t.byName[name] == nil && len(t.byName) >= maxStores {
		name = otherName
	}
	if t.byName[name] == nil {
		t.byName[name] = new(counters)
	}
	return t.byName[name]
}

// Counts returns the requests of each store.
func (t *Transport) Counts() map[string]Counts {
	t.stores.mu.Lock()
	defer t.stores.mu.Unlock()
	all := make(map[string]Counts, len(t.stores.byName))
	for name, s := range t.stores.byName {
		all[name] = s.load()
	}
	return all
}
