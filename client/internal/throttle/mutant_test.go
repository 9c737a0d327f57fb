package throttle

import (
	"container/list"
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them. Rule 2 has its test in package cache.
func _(ctx context.Context, t *Throttle, now time.Time, older *list.List) {
	mutant.New("throttle: each read counts").In((*Throttle).NoteEnd).Never(base.ContextErr(ctx) != context.DeadlineExceeded)
	mutant.New("throttle: rare timeouts add up").In((*Throttle).NoteEnd).Never(now.Sub(t.countedSince) > time.Second)
	mutant.New("throttle: an old waiter starves").In((*Throttle).next).Never(longestWait(older) >= maxWait)
	mutant.New("throttle: the oldest waiter goes first").In((*Throttle).next).Always(longestWait(older) >= maxWait)
	mutant.New("throttle: places never double").In((*Throttle).endPeriod).Never(t.hasWaiters())
	mutant.New("throttle: places double after a wave").In((*Throttle).endPeriod).Always(!t.period.hadWave)
	mutant.New("throttle: places never halve").In((*Throttle).endPeriod).Never(t.period.left >= t.places)
	mutant.New("throttle: a calm program gains no places").In((*Throttle).probe).Never(time.Since(t.calmSince) >= calmFor)
	mutant.New("throttle: a short lull adds places").In((*Throttle).probe).Always(time.Since(t.calmSince) >= calmFor)
}
