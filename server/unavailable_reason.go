package server

import (
	"errors"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
)

// reason is why the reply was `unavailable`. docs/operate/monitoring.md says what to check for each.
type reason uint8

const (
	noOwner      reason = iota // the map has no owner for the shard
	moving                     // no node that was called has the shard open
	ownerGone                  // its port, or a connection to it, was closed
	ownerSilent                // no reply in time
	noSession                  // of this node, or of the owner
	overCapacity               // too many requests wait, here or for the owner
	nodeStops                  // this node is stopping
	_                          // "overtaken" is always 0; released dashboards ask for it
	notAgreed                  // the keeper could not store the note or epoch
	reasonCount
)

var reasonNames = [reasonCount]string{
	"no_owner", "moving", "owner_gone", "owner_silent", "no_session", "over_capacity", "stopping", "overtaken", "not_agreed",
}

func (r reason) String() string { return reasonNames[r] }

// countLocalRejection counts a request that this node's owner rejected.
func (s *Server) countLocalRejection(err error) {
	why := notAgreed
	switch {
	case errors.Is(err, owner.ErrNoSession):
		why = noSession
	case errors.Is(err, owner.ErrNotOwner):
		why = moving
	case errors.Is(err, owner.ErrStopping), errors.Is(err, errStopping):
		why = nodeStops
	}
	s.stats.unavailable[why].Add(1)
}

// countRemoteRejection counts a forwarded request that was not executed.
func (s *Server) countRemoteRejection(err error) reason {
	why := s.reasonOf(err)
	s.stats.unavailable[why].Add(1)
	return why
}

// reasonOf classifies the error of a forwarded request.
func (s *Server) reasonOf(err error) reason {
	why := ownerGone
	switch {
	case errors.Is(err, errNoOwner):
		why = noOwner
	case errors.Is(err, internode.ErrMoved), errors.Is(err, owner.ErrNotOwner):
		if why = moving; s.liveSession() == 0 {
			why = noSession
		}
	case errors.Is(err, internode.ErrDeadline):
		why = ownerSilent
	case errors.Is(err, route.ErrUnknown):
		why = noSession
	case errors.Is(err, internode.ErrBusy), errors.Is(err, errValuesTooLarge):
		why = overCapacity
	case errors.Is(err, errStopping), errors.Is(err, internode.ErrClosed):
		why = nodeStops
	}
	return why
}
