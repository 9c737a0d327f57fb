package groups

import (
	"cmp"
	"time"
)

const (
	// A group gathers for up to gatherSteps steps, if trips take minDelay longer than the quickest.
	gatherSteps = 4
	gatherStep  = 3 * time.Millisecond
	minDelay    = 150 * time.Microsecond
	// A gathering that grows in each step earns the right to so many more. Without one, a group tries it after probeEvery.
	earnedGatherings = 16
	probeEvery       = 250 * time.Millisecond
)

// pace decides whether a group gathers before its trip. That pays if the database or this machine lacks processor time, and loads
// keep arriving. Without it, trips stay small until no processor is idle, and the least disturbance leaves a backlog for seconds.
//
// It would only slow down a fixed number of callers, who cannot arrive while they wait. The queue's lock guards a pace.
type pace struct {
	quickest   time.Duration
	delay      time.Duration // the mean time above the quickest
	sharedAt   time.Time     // when the last trip has ended, if it had several loads
	earned     int
	gatheredAt time.Time
}

func (p *pace) noteTrip(took time.Duration, isShared bool) {
	p.quickest = min(took, cmp.Or(p.quickest+p.quickest/256, took)) // it rises, because the database may move away
	p.delay += (min(took-p.quickest, maxGather) - p.delay) / 8
	p.sharedAt = time.Time{}
	if isShared {
		p.sharedAt = time.Now()
	}
}

func (p *pace) beginsGathering(othersUnderWay bool) bool {
	isCrowd := othersUnderWay || time.Since(p.sharedAt) < maxGather
	if !isCrowd || p.delay < minDelay || p.earned == 0 && time.Since(p.gatheredAt) < probeEvery {
		return false
	}
	p.earned = max(p.earned-1, 0)
	p.gatheredAt = time.Now()
	return true
}

// gather waits while loads keep joining a group, if the pace allows that.
func (q *Queue[K, V]) gather(g *group[K, V]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.pace.beginsGathering(len(q.underWay) > 0) {
		return
	}
	for range gatherSteps {
		before := len(g.ids)
		q.mu.Unlock()
		select {
		case <-g.full:
		case <-time.After(gatherStep):
		}
		q.mu.Lock()
		if len(g.ids) == before {
			return
		}
	}
	q.pace.earned = earnedGatherings
}
