package groups

import "time"

const (
	// workPerTrip is how long the database should work for a full group.
	workPerTrip = 5 * time.Millisecond
	// slowFor is how long a statement counts as slow after a slow trip.
	slowFor = 10 * time.Second
)

// Statement is what one Queue knows of a statement. The queue's lock guards it.
type Statement struct {
	size      int // of a full group of its own
	lateTrips int // of its own that are under way
	slowAt    time.Time
	// suspect means that a trip with several statements was late or has failed. Nobody knows which one was the cause, so each
	// counts as slow until it is measured again. One that is blocked stays so.
	suspect bool
}

func (s *Statement) isSlow() bool {
	return s.suspect || s.lateTrips > 0 || time.Since(s.slowAt) < slowFor
}

// share is the part of a full group that one load takes.
func (s *Statement) share() float64 { return 1 / float64(s.size) }

// Measured sets how many loads of a statement fit into a group, from the time that the database has spent on some of them. The number
// falls by at most a half for each call, so that one slow trip does not end the sharing.
func (q *Queue[K, V]) Measured(s *Statement, loads int, work time.Duration) {
	fitting := int(workPerTrip * time.Duration(loads) / max(work, time.Microsecond))
	q.mu.Lock()
	defer q.mu.Unlock()
	s.size, s.suspect = min(max(fitting, s.size/2), maxSize), false
	if work > lateBy {
		s.slowAt = time.Now()
	}
}
