package durable

import (
	"math"
	"runtime"
	"slices"
	"time"
)

const (
	sweepEvery = 500 * time.Millisecond
	// sweptRecords is how many records one sweep looks at, and ten times as many if the room is full.
	sweptRecords = 50_000
	sweptAtOnce  = 256 // under the lock
)

// sweep deletes expired values that no command meets, and ends the waits that are too long.
func (d *Store) sweep() {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	for next := 0; ; {
		select {
		case <-ticker.C:
		case <-d.stopped:
			return
		}
		d.journal.noteSweep()
		d.each((*Shard).tend)
		left := sweptRecords
		if d.room.full() {
			left *= 10
		}
		for visited := 0; visited < len(d.shards) && left > 0; visited++ {
			left -= d.shards[next].sweep(d.Clock())
			next = (next + 1) % len(d.shards)
		}
	}
}

// tend is the part of a sweep that each shard gets.
func (s *Shard) tend() {
	s.countStuckBackup()
	s.failOldWaits()
	hasBacklog := slices.ContainsFunc(s.feeds, func(f *feed) bool { return len(f.changed) > maxBacklog })
	// No reader waits for this work, so the queues would grow without end if it ignored their limits.
	if !hasBacklog && !s.store.journal.isStuck() && s.admitToDisks() == nil {
		s.passSlidesOn()
	}
}

// sweep returns how many records it has looked at. It changes nothing behind a closed gate, where a move may have been proposed.
func (s *Shard) sweep(now int64) (seen int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, declared := s.id, s.declared
	for i := range s.spaces {
		in := &s.spaces[i]
		if now < in.firstEnd || in.len() == 0 || !s.serves(now) {
			continue
		}
		in.firstEnd = math.MaxInt64
		for at := Place(0); ; {
			var expired []record
			at = in.walk(at, EndPlace, sweptAtOnce, func(_ Place, r record) {
				seen++
				if now >= r.end() {
					expired = append(expired, r)
				} else {
					in.firstEnd = min(in.firstEnd, r.end())
				}
			})
			for _, r := range expired {
				s.expire(r.key())
			}
			if at == EndPlace {
				break
			}
			s.mu.Unlock()
			runtime.Gosched()
			s.mu.Lock()
			if s.id != id || s.declared != declared || !s.serves(now) {
				s.sweepAgain()
				return seen
			}
		}
	}
	return seen
}

func (s *Shard) serves(now int64) bool { return s.owns && s.store.Serves(s.number, now) }

func (s *Shard) sweepAgain() {
	for i := range s.spaces {
		s.spaces[i].firstEnd = 0
	}
}
