package compound

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Costs has the measured times that the database takes for a kind of cached queries, as the client sees them.
type Costs struct {
	account *Account

	mu           sync.Mutex
	bare         samples // of runs without any work for the cache
	guarded      samples // of the same statements in a load for the cache
	preparations samples // of the probes and transactions of such a load
	checks       samples // see NoteCheck

	bareRuns atomic.Int64
	slow     atomic.Bool  // the guard makes no difference, so each load measures the bare cost
	extra    atomic.Int64 // what a miss costs beyond the bare statement, in thousandths of that statement; 0 if it is unknown
	check    atomic.Int64 // likewise
}

// Account has what the statistics need of a kind. Its times are in nanoseconds.
type Account struct {
	Bare     atomic.Int64 // what a hit saves; 0 if it is unknown
	Overhead atomic.Int64 // what the cache has cost the database so far

	Advice atomic.Pointer[string] // see client.KindStats
}

const (
	bareStatement = 1000 // the unit of costs

	// A guard makes a statement slower by at most this factor and this time. That corrects old samples of the bare cost.
	maxGuardFactor, maxGuardTime = 3, time.Millisecond
	// requestsTime stands for the further requests to the cache, so that no miss counts as free.
	requestsTime = 500 * time.Microsecond
)

// samples has the last measurements of a time.
type samples struct {
	last  [16]time.Duration
	count int
	usual time.Duration // their mean without the slowest quarter, which has the waits for locks and processors
}

func (s *samples) add(d time.Duration) {
	s.last[s.count%len(s.last)] = d
	s.count++
	all, n := s.last, min(s.count, len(s.last))
	slices.Sort(all[:n])
	n = max(1, n*3/4)
	s.usual = 0
	for _, d := range all[:n] {
		s.usual += d / time.Duration(n)
	}
}

// WantsBare reports whether a statement that runs without the cache anyway should be timed for NoteBare.
func (c *Costs) WantsBare() bool {
	runs := c.bareRuns.Add(1)
	return runs <= 16 || runs%8 == 0
}

// NoteBare takes the time of a run without the cache.
func (c *Costs) NoteBare(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bare.add(d)
	c.estimate()
}

func (c *Costs) noteTracked(statements, preparations time.Duration, keys int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guarded.add(statements / time.Duration(keys))
	c.preparations.add(preparations / time.Duration(keys))
	c.AddOverhead(c.estimate() * time.Duration(keys))
}

func (c *Costs) noteCheck(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checks.add(d)
	c.estimate()
}

// AddOverhead takes time that the database would not have spent without the cache.
func (c *Costs) AddOverhead(d time.Duration) { c.account.Overhead.Add(int64(d)) }

// Advise says why the kind is not cached, or misses more often than it must, and how to cure that. An empty text ends the advice.
func (c *Costs) Advise(text string) {
	if last := c.account.Advice.Load(); last == nil || *last != text {
		c.account.Advice.Store(new(text))
	}
}

// estimate returns what a miss costs the database beyond the bare statement.
func (c *Costs) estimate() (extra time.Duration) {
	guarded := cmp.Or(c.guarded.usual, c.bare.usual)
	bare := min(max(cmp.Or(c.bare.usual, guarded), guarded/maxGuardFactor, guarded-maxGuardTime), guarded)
	if bare == 0 {
		return 0
	}
	extra = guarded - bare + c.preparations.usual
	c.account.Bare.Store(int64(bare))
	c.slow.Store(bare > 10*maxGuardTime)
	c.extra.Store(1 + int64(bareStatement*max(extra, min(bare/4, requestsTime))/bare))
	c.check.Store(int64(bareStatement * c.checks.usual / bare))
	return extra
}

// missCost returns what a miss costs beyond the bare statement.
func (c *Costs) missCost() int64 {
	return min(cmp.Or(c.extra.Load(), bareStatement/2), 8*bareStatement)
}
