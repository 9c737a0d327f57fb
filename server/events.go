package server

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/journal"
	"github.com/leasecache/leasecache/server/owner"
)

// Event is something that has happened to a key, a tag or all keys.
type Event struct {
	journal.Event
	Origin
	Time time.Time
}

// Events returns the newest events of this node since a cursor, the oldest first; see owner.Owner.Events.
func (s *Server) Events(cursor uint64, of owner.EventFilter, limit int) (events []Event, next uint64, lost bool) {
	var found []journal.Event
	floor := int64(0) // once there are too many, older ones are of no use
	keepNewest := func() {
		slices.SortStableFunc(found, func(a, b journal.Event) int { return cmp.Compare(a.At, b.At) })
		if len(found) > limit {
			found = slices.Delete(found, 0, len(found)-limit)
			floor = found[0].At
		}
	}
	next, lost = s.owner.Events(cursor, of, func(e journal.Event) {
		if e.At < floor {
			return
		}
		e.Key, e.Tags = bytes.Clone(e.Key), bytes.Clone(e.Tags)
		if found = append(found, e); len(found) > 2*limit {
			keepNewest()
		}
	})
	keepNewest()
	epoch := s.clock.SinceEpoch()
	for _, e := range found {
		events = append(events, Event{e, decodeOrigin(e.By), time.Unix(0, epoch+e.At)})
	}
	return events, next, lost || floor != 0
}

// recordForAll records a request for all shards. Only the node that received it does so, whatever its result.
func recordForAll(by *owner.Caller, now int64, req *protocol.Request) {
	switch req.Verb {
	case protocol.VerbFlushAll:
		by.RecordForAll(now, lease.EventFlushed, nil)
	case protocol.VerbLP:
		by.RecordForAll(now, lease.EventFlushed, req.Key)
	case protocol.VerbLT:
		by.RecordForAll(now, lease.EventTagInvalidated, req.Key)
	case protocol.VerbLW:
		by.RecordForAll(now, lease.EventTagIntent, req.Key)
	default:
		by.RecordForAll(now, lease.EventTagIntentEnded, req.Key)
	}
}
