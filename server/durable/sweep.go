package durable

import (
	"maps"
	"math"
	"runtime"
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
		d.each((*Shard).failOldWaits)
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

// sweep returns how many records it has looked at. It changes nothing behind a closed gate, where a move may have been proposed.
func (s *Shard) sweep(now int64) (seen int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, declared := s.id, s.declared
	for i := range s.spaces {
		in := &s.spaces[i]
		in.shrink()
		if now < in.firstEnd || !s.serves(now) {
			continue
		}
		in.firstEnd = math.MaxInt64
		for _, r := range in.records {
			if now >= r.end() {
				s.Delete(0, r.key())
			} else {
				in.firstEnd = min(in.firstEnd, r.end())
			}
			if seen++; seen%sweptAtOnce != 0 {
				continue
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

// shrink replaces a map that has lost most of its records.
func (in *space) shrink() {
	const small = 16
	if in.most > small && len(in.records) < in.most/2 {
		records := make(map[string]record, len(in.records))
		maps.Copy(records, in.records)
		in.records, in.most = records, len(records)
	}
}
