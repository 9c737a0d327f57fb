package reply

import "sync"

// A long reply goes through its slot in parts, no faster than the client reads them.

// Append adds the next part of a slot's reply, and copies it. Fill or FillCopy adds the last one. It never blocks.
func (s *Slot) Append(part []byte) { s.fill(part, false, false) }

// AwaitTurn blocks until the transport has taken all replies before the slot's next part. It returns false if the client has
// disconnected.
//
// It does not wait for a parked read while the queue has room, because the fill may be a later request of this connection.
func (s *Slot) AwaitTurn() bool {
	q := s.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.changed == nil {
		q.changed = sync.NewCond(&q.mu)
	}
	for q.err == nil && !s.hasTurn() {
		q.changed.Wait()
	}
	return q.err == nil
}

func (s *Slot) hasTurn() bool {
	q := s.queue
	for before := q.first; before != s; before = before.next {
		if !before.done && before.Cancel == nil {
			return false
		}
	}
	return !q.writing && (s == q.first || q.held < q.maxHeld)
}

// wakeStreams wakes the streams that wait, after each change that may give a slot its turn. The queue is locked.
func (q *Queue) wakeStreams() {
	if q.changed != nil {
		q.changed.Broadcast()
	}
}
