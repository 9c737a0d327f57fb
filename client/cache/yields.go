package cache

import (
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/recent"
)

// maxYield is how long a reader leaves a key to a release that may be gone. It matters for a TTL above the default.
const maxYield = 10 * time.Minute

// yields has the keys of a kind that a client leaves to another release. Whatever it forgets costs only time.
type yields struct {
	bySideKey *recent.Map[yield]
	newest    atomic.Pointer[time.Time] // of all yield.since
}

type yield struct {
	since      time.Time
	wasHit     bool  // the last read of the side key
	statements int64 // the loader's deps.Source.KnownStatements when it left the key
}

// recentYields returns the side keys that the kind uses. It is nil unless the kind has met another release lately, so that other hits
// do not pay for the map.
func (k *kindUse) recentYields() *yields {
	y := k.yields.Load()
	if y != nil && time.Since(*y.newest.Load()) > 2*maxYield {
		k.yields.CompareAndSwap(y, nil)
	}
	return y
}

func (y *yields) hasSideValue(side string, statements int64) bool {
	known, _ := y.bySideKey.Get(side)
	return known.wasHit && known.statements == statements && time.Since(known.since) <= maxYield
}

// hasYieldedTooLong reports whether this release has left a key to another release for longer than maxYield. Call it for each value of
// that release. After a true result, the time begins again.
func (k *kindUse) hasYieldedTooLong(side string) bool {
	const bytes = 4 << 20
	y, now := k.yields.Load(), time.Now()
	if y == nil {
		y = &yields{bySideKey: recent.New(bytes, func(yield) int { return 0 })}
		y.newest.Store(&now)
		k.yields.CompareAndSwap(nil, y)
	}
	switch known, isKnown := y.bySideKey.Get(side); {
	case !isKnown:
		y.bySideKey.Put(side, yield{since: now})
		y.newest.Store(&now)
	case now.Sub(known.since) > maxYield:
		y.bySideKey.Delete(side)
		return true
	}
	return false
}

// noteSide records whether the read of a side key was a hit. Only a hit makes the next read begin there.
func (k *kindUse) noteSide(side string, isHit bool, statements int64) {
	if y := k.yields.Load(); y != nil {
		if known, isKnown := y.bySideKey.Get(side); isKnown && (isHit || known.wasHit) {
			y.bySideKey.Put(side, yield{known.since, isHit, statements})
		}
	}
}
