package turns

import (
	"cmp"
	"sync"
	"time"
)

// StreakGap ends a streak, because it gives the losers their chance.
const StreakGap = 50 * time.Millisecond

// Streaks has a time for each key that a client has just won against other clients. It forgets them after one or two StreakGap.
type Streaks struct {
	mu           sync.Mutex
	newer, older map[string]time.Time
	rotated      time.Time
}

// Take returns the present time if the key has no streak.
func (s *Streaks) Take(key string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rotate()
	looked := cmp.Or(s.newer[key], s.older[key], time.Now())
	delete(s.newer, key)
	delete(s.older, key)
	return looked
}

// Put notes a win.
func (s *Streaks) Put(key string, looked time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rotate()
	s.newer[key] = looked
}

func (s *Streaks) rotate() {
	age := time.Since(s.rotated)
	if age < StreakGap {
		return
	}
	s.older, s.newer = s.newer, make(map[string]time.Time)
	s.rotated = time.Now()
	if age >= 2*StreakGap {
		s.older = nil
	}
}
