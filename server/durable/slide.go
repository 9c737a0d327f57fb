package durable

import (
	"math"
	"time"
)

// A read that lengthens the life of a value waits neither for the disk nor for the backup. They get the new end with the next
// sweep, once for all such reads of a key, or before the shard moves.

// slideJitter is how much such a read may shorten a life, because the commands of two connections may read the clock in any order.
const slideJitter = int64(time.Second)

// AdmitSlide is AdmitWrite for a read that gives a key a new end; 0 is never. EndCommand must follow it.
func (s *Shard) AdmitSlide(key []byte, now, expires int64) error {
	if expires == 0 {
		expires = math.MaxInt64
	}
	r := s.record(key)
	s.slides = r == nil || now >= r.end() || expires > now && expires >= r.end()-slideJitter
	if s.slides {
		return nil
	}
	return s.AdmitWrite()
}

// EndCommand ends the effect of AdmitSlide.
func (s *Shard) EndCommand() { s.slides = false }

func (s *Shard) noteSlide(key []byte) {
	if _, known := s.slid[string(key)]; known {
		return
	}
	if s.slid == nil {
		s.slid = make(map[string]struct{})
	}
	s.slid[string(key)] = struct{}{}
}

// passSlidesOn makes a change of each key that no reply waits for.
func (s *Shard) passSlidesOn() {
	for key := range s.slid {
		if s.Covers([]byte(key)) { // its prefix may have been removed
			s.acceptHead(s.record([]byte(key)))
		}
		s.addChange([]byte(key))
	}
	s.slid = nil
}
