package plain

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// Counts has the fields of client.StoreStats.
type Counts struct{ Hits, Misses, Writes, Conflicts, Errors, Unknown uint64 }

// These limit the memory, and the series of metrics, of a program that makes its names from data.
const maxStores, otherName = 500, "other"

type counters struct {
	name                                             string
	hits, misses, writes, conflicts, errors, unknown atomic.Uint64

	reportDue atomic.Bool // whoever sets it may use reported
	reported  Counts

	warnedOfTokens atomic.Bool
}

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
		t.byName[name] = &counters{name: name}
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

const reportDelay = 3 * time.Second

// reportSoon schedules a report of the store's counts, unless one is due already. Each request calls it. An idle store has no timer.
func (s Sender) reportSoon() {
	c := s.counts
	if s.Report == nil || c.reportDue.Load() || c.reportDue.Swap(true) {
		return
	}
	time.AfterFunc(reportDelay, func() {
		now, before := c.load(), c.reported
		c.reported = now
		c.reportDue.Store(false)
		failed := now.Errors + now.Unknown - before.Errors - before.Unknown
		s.Report(c.name+":", fmt.Appendf(nil, "found=%d&absent=%d&writes=%d&failed=%d",
			now.Hits-before.Hits, now.Misses-before.Misses, now.Writes-before.Writes, failed))
	})
}
