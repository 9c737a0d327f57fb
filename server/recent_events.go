package server

import (
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/internal/journal"
	"github.com/leasecache/leasecache/server/owner"
)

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
	s.owner.Events(0, owner.EventFilter{}, func(e journal.Event) {
		if age := time.Duration(now - e.At); age <= within {
			f(RecentEvent{Kind: e.Kind, Reason: e.Reason, Key: e.Key, Token: e.Token, Tagged: len(e.Tags) > 0, Age: age, Origin: decodeOrigin(e.By)})
		}
	})
}
