// Package payback adds up whether the connectors of a client have made its program faster. All times are the callers' own,
// so they include the network, and say nothing about the database's processor.
package payback

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Totals is client.ConnectorStats.
type Totals struct {
	Avoided, HitTime, MissTime, WriteWait time.Duration
	Spared, Added                         uint64
}

// Ledger is safe for concurrent use.
type Ledger struct {
	// Changed is called at the first entry after a report.
	Changed func()

	avoided, hitTime, missTime, writeWait atomic.Int64
	spared, added                         atomic.Uint64
	unreported                            atomic.Bool

	mu       sync.Mutex
	waits    map[string]time.Duration // since the last report, by statement
	reported Totals
}

// These keep a report small.
const (
	maxWrites, reportedWrites = 64, 5
	maxStatement              = 200 // bytes
)

// Hit records the time of a hit, and that of the statement that it has spared.
func (l *Ledger) Hit(took, bare time.Duration) {
	l.hitTime.Add(int64(took))
	l.avoided.Add(int64(bare))
	l.spared.Add(1)
	l.change()
}

// Miss records the time by which a miss, or a new connection, was slower than with the bare driver.
func (l *Ledger) Miss(extra time.Duration) {
	l.missTime.Add(int64(max(extra, 0)))
	l.change()
}

// Statement counts one that only the cache needs.
func (l *Ledger) Statement() { l.added.Add(1) }

// Wait records the time that a write has waited for its barrier. The statement has no literals, and may be empty.
func (l *Ledger) Wait(statement string, took time.Duration) {
	l.writeWait.Add(int64(took))
	defer l.change()
	statement = statement[:min(len(statement), maxStatement)]
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waits == nil {
		l.waits = make(map[string]time.Duration)
	}
	if _, known := l.waits[statement]; known {
		l.waits[statement] += took
	} else if statement != "" && len(l.waits) < maxWrites {
		l.waits[strings.Clone(statement)] = took
	}
}

func (l *Ledger) change() {
	if !l.unreported.Load() && !l.unreported.Swap(true) {
		l.Changed()
	}
}

// Totals returns the sums since the start.
func (l *Ledger) Totals() Totals {
	return Totals{
		Avoided:   time.Duration(l.avoided.Load()),
		HitTime:   time.Duration(l.hitTime.Load()),
		MissTime:  time.Duration(l.missTime.Load()),
		WriteWait: time.Duration(l.writeWait.Load()),
		Spared:    l.spared.Load(),
		Added:     l.added.Load(),
	}
}

// Report returns what has happened since its last call, for a node.
func (l *Ledger) Report() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unreported.Store(false)
	before := l.reported
	now := l.Totals()
	l.reported = now
	micros := func(d time.Duration) []string { return []string{fmt.Sprint(d.Microseconds())} }
	fields := url.Values{
		"bare_us": micros(now.Avoided - before.Avoided),
		"hit_us":  micros(now.HitTime - before.HitTime),
		"miss_us": micros(now.MissTime - before.MissTime),
		"wait_us": micros(now.WriteWait - before.WriteWait),
		"spared":  {fmt.Sprint(now.Spared - before.Spared)},
		"added":   {fmt.Sprint(now.Added - before.Added)},
	}
	writes := slices.SortedFunc(maps.Keys(l.waits), func(a, b string) int { return cmp.Compare(l.waits[b], l.waits[a]) })
	for _, statement := range writes[:min(len(writes), reportedWrites)] {
		fields["wait."+statement] = micros(l.waits[statement])
	}
	clear(l.waits)
	return []byte(fields.Encode())
}
