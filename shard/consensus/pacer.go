package consensus

import (
	"context"
	"sync/atomic"
	"time"
)

// paceSlack is how far streams may be ahead of the rate, or catch up, because shorter sleeps are not exact.
const paceSlack = 2 * time.Millisecond

// pacer makes the value streams of a node take turns, so that together they use about one core, and keep to Config.MoveRate.
type pacer struct {
	rate int64
	turn chan struct{} // of capacity 1
	next time.Time     // when the rate allows a batch; guarded by the turn
}

func newPacer(rate int64) *pacer { return &pacer{rate: rate, turn: make(chan struct{}, 1)} }

// awaitTurn waits until a move may send its next batch. It returns false, without the turn, if the context ends or enough is set.
func (p *pacer) awaitTurn(ctx context.Context, enough *atomic.Bool) bool {
	select {
	case p.turn <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	for !enough.Load() && ctx.Err() == nil {
		wait := p.wait()
		if wait <= paceSlack {
			return true
		}
		time.Sleep(min(wait, retryAfter))
	}
	p.endTurn()
	return false
}

func (p *pacer) endTurn() { <-p.turn }

// wait returns the time until the rate allows a batch. Unused time is not saved up.
func (p *pacer) wait() time.Duration {
	if earliest := time.Now().Add(-paceSlack); p.next.Before(earliest) {
		p.next = earliest
	}
	return time.Until(p.next)
}

// charge counts bytes against the rate. The caller has the turn.
func (p *pacer) charge(bytes int) {
	p.next = p.next.Add(time.Duration(bytes) * time.Second / time.Duration(p.rate))
}
