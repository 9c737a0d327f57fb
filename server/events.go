package server

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/internal/eventlog"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
)

// Event is something that has happened to a key, a tag or all keys.
type Event struct {
	eventlog.Event
	Origin
	Time time.Time
}

// Events returns the newest events of this node since a cursor, the oldest first; see owner.Owner.Events.
func (s *Server) Events(cursor uint64, of owner.EventFilter, limit int) (events []Event, next uint64, lost bool) {
	var found []eventlog.Event
	floor := int64(0) // once there are too many, older ones are of no use
	keepNewest := func() {
		slices.SortStableFunc(found, func(a, b eventlog.Event) int { return cmp.Compare(a.At, b.At) })
		if len(found) > limit {
			found = slices.Delete(found, 0, len(found)-limit)
			floor = found[0].At
		}
	}
	next, lost = s.owner.Events(cursor, of, func(e eventlog.Event) {
		if e.At < floor {
			return
		}
		e.Key, e.Tags = bytes.Clone(e.Key), bytes.Clone(e.Tags)
		found = append(found, e)
		if len(found) > 2*limit {
			keepNewest()
		}
	})
	keepNewest()
	epoch := s.clock.SinceEpoch()
	for _, e := range found {
		events = append(events, Event{e, OriginOf(e.By), time.Unix(0, epoch+e.At)})
	}
	return events, next, lost || floor != 0
}

// RecentEvent is the part of an Event that is cheap enough to count all events of a node.
type RecentEvent struct {
	Kind   lease.EventKind
	Reason lease.Reason
	Key    []byte
	Token  lease.Token
	Tagged bool // a fill has tags
	Age    time.Duration
	Origin
}

// RecentEvents calls f for the events of this node up to an age. Only those of one key, and the flushes, come in their
// order. f must not keep the key.
func (s *Server) RecentEvents(within time.Duration, f func(RecentEvent)) {
	now := s.clock.Now()
	s.owner.Events(0, owner.EventFilter{}, func(e eventlog.Event) {
		if age := time.Duration(now - e.At); age <= within {
			f(RecentEvent{Kind: e.Kind, Reason: e.Reason, Key: e.Key, Token: e.Token, Tagged: len(e.Tags) > 0, Age: age, Origin: OriginOf(e.By)})
		}
	})
}

// OriginOf decodes the client of an event, a lease or an intent.
func OriginOf(by string) Origin { return Origin(forward.DecodeOrigin(by)) }
