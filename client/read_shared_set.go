package client

import "iter"

// readerSet has the readers of one key. Most keys have one, for which a map would be a large part of the cost of a miss.
type readerSet struct{ list []*reader }

func (s *readerSet) len() int { return len(s.list) }

// has reports whether the set has a reader, which may be nil.
func (s *readerSet) has(r *reader) bool {
	return r != nil && r.slot < len(s.list) && s.list[r.slot] == r
}

func (s *readerSet) add(r *reader) {
	r.slot = len(s.list)
	s.list = append(s.list, r)
}

func (s *readerSet) remove(r *reader) {
	if !s.has(r) {
		return
	}
	last := len(s.list) - 1
	s.list[r.slot] = s.list[last]
	s.list[r.slot].slot = r.slot
	s.list[last], s.list = nil, s.list[:last]
}

// all iterates in no particular order. The loop may remove the reader that it has just got.
func (s *readerSet) all() iter.Seq[*reader] {
	return func(yield func(*reader) bool) {
		for i := len(s.list) - 1; i >= 0 && yield(s.list[i]); i-- {
		}
	}
}
