package admission

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// bareStatement is the unit of costs: they count in thousandths of the statement's time without the cache.
	bareStatement = 1000

	// A guard makes a statement slower by at most this factor and this time. That corrects old samples of the bare time.
	maxGuardFactor = 3
	maxGuardTime   = time.Millisecond

	// requestsTime stands for the further requests to the cache, so that no miss counts as free.
	requestsTime = 500 * time.Microsecond

	sampleCount = 16

	// A statement is measured again when its checks have taken this multiple of its time. That bounds the cost of samples.
	checksPerSample = 10
)

// samples has the last measurements of a time.
type samples struct {
	last  [sampleCount]time.Duration
	count int
	usual time.Duration // their mean without the slowest quarter, which has the waits for locks and processors
	quick time.Duration // their lower quartile, which also lacks the runs that had to prepare the statement
}

func (s *samples) add(d time.Duration) {
	s.last[s.count%sampleCount] = d
	s.count++
	copied := s.last
	sorted := copied[:min(s.count, sampleCount)]
	slices.Sort(sorted)
	fastest := sorted[:max(1, len(sorted)*3/4)]
	s.quick = sorted[(len(sorted)-1)/4]
	s.usual = 0
	for _, d := range fastest {
		s.usual += d / time.Duration(len(fastest))
	}
}

// costs has the times that the database takes for the keys of a ledger, as the client sees them.
type costs struct {
	mu           sync.Mutex
	bareRuns     samples // without any work for the cache
	guardedRuns  samples // of the same statements in a load for the cache
	preparations samples // of the probes and transactions of such a load
	checks       samples // see Kind.NoteCheck

	checkedFor time.Duration // since the last sample was due
	sampleDue  atomic.Bool   // see Kind.fillOrMeasure

	// The estimates. Each is 0 while it is unknown.
	bareTime  atomic.Int64 // in nanoseconds
	quickTime atomic.Int64 // a cautious one
	extraCost atomic.Int64 // of a miss, beyond the bare statement
	checkCost atomic.Int64
}

func (c *costs) addBare(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bareRuns.add(d)
	c.estimate()
	if d < c.checkTime() { // that run has cost no more than a hit, so the next one may follow at once
		c.sampleDue.Store(true)
	}
}

// addGuarded returns how much longer than the bare statement such a load usually takes.
func (c *costs) addGuarded(statements, preparations time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guardedRuns.add(statements)
	c.preparations.add(preparations)
	return c.estimate()
}

func (c *costs) addCheck(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checks.add(d)
	c.estimate()
	c.checkedFor += d
	bare := time.Duration(c.bareTime.Load())
	if bare > 0 && c.checkedFor >= checksPerSample*bare {
		c.checkedFor = 0
		c.sampleDue.Store(true)
	}
}

// checkTime returns what a check of the session is taken to cost, with a margin. Over a network, a check takes about as long as a
// cheap statement, and that tie is no gain.
func (c *costs) checkTime() time.Duration { return c.checks.usual * 3 / 2 }

// estimate updates the estimates, and returns the time of a miss beyond the bare statement.
func (c *costs) estimate() (extra time.Duration) {
	guarded := cmp.Or(c.guardedRuns.usual, c.bareRuns.usual)
	measured := min(cmp.Or(c.bareRuns.usual, guarded), guarded)
	if measured == 0 {
		return 0
	}
	bare := measured
	if c.checks.count == 0 { // otherwise bare runs are sampled all the time, and the guarded ones may be old
		bare = max(measured, guarded/maxGuardFactor, guarded-maxGuardTime)
	}
	extra = guarded - bare + c.preparations.usual
	leastExtra := min(bare/4, requestsTime)
	c.quickTime.Store(int64(c.quick()))
	c.bareTime.Store(int64(bare))
	c.extraCost.Store(1 + int64(bareStatement*max(extra, leastExtra)/bare))
	c.checkCost.Store(int64(bareStatement * c.checkTime() / bare))
	return extra
}

// quick prefers the guarded runs once there are many, because the bare ones may be old.
func (c *costs) quick() time.Duration {
	guarded := cmp.Or(c.guardedRuns.quick, c.bareRuns.quick)
	quick := min(cmp.Or(c.bareRuns.quick, guarded), guarded)
	if c.guardedRuns.count >= sampleCount {
		quick = max(quick, guarded-maxGuardTime)
	}
	return quick
}

// missCost returns what a miss costs beyond the bare statement.
func (c *costs) missCost() int64 {
	return min(cmp.Or(c.extraCost.Load(), bareStatement/2), 8*bareStatement)
}

// isSlow reports whether a guard makes no difference, so that each load measures the bare time.
func (c *costs) isSlow() bool { return time.Duration(c.bareTime.Load()) > 10*maxGuardTime }

// fits reports whether a run is about as fast as the usual ones, or faster.
func (c *costs) fits(d time.Duration) bool {
	bare := time.Duration(c.bareTime.Load())
	return bare == 0 || d <= 8*bare+2*maxGuardTime
}
