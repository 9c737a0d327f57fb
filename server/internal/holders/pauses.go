package holders

import "time"

const (
	beatEvery = 2 * time.Millisecond
	// minPause is the shortest time between two signs of life that counts as a pause.
	minPause = 2 * beatEvery
)

// pauses measures for how long this process has not run while writers waited, as under a limit of its processor. It can neither send a
// notice nor read an acknowledgement then, so that time is no holder's fault.
type pauses struct {
	total    time.Duration
	waits    int
	watching bool
	seen     time.Duration // the last sign of life
	timer    *time.Timer
}

// upTo records that the process runs at this time, and returns the total of its pauses.
func (p *pauses) upTo(now time.Duration) time.Duration {
	if gap := now - p.seen; p.watching && gap > minPause {
		p.total += gap - beatEvery
	}
	p.seen = now
	return p.total
}

// begin counts a new wait, and returns the total of the pauses before it.
func (p *pauses) begin(now time.Duration) time.Duration {
	before := p.upTo(now)
	p.waits++
	if !p.watching {
		p.watching = true
		p.timer.Reset(beatEvery)
	}
	return before
}

// end returns the pauses during a wait.
func (p *pauses) end(now, before time.Duration) time.Duration {
	p.waits--
	return p.upTo(now) - before
}

func (t *Table) beat() {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := &t.pauses
	p.upTo(t.config.Clock())
	p.watching = p.waits > 0
	if p.watching {
		p.timer.Reset(beatEvery)
	}
}
