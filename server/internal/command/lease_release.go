package command

import (
	"errors"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// releaseLease releases the lease of a fill that is not executed.
func (e *executor) releaseLease(req *protocol.Request, at clock.Reading) {
	malformed := req.Err.Kind != protocol.NoError && req.Err.Cause == protocol.CauseLine
	if !malformed && (req.Verb == protocol.VerbLS || req.Verb == protocol.VerbLeaseSet) {
		e.giveBack(req, at)
	}
}

// giveBack releases the lease that a request names. It returns false if the client cannot have one for the key.
func (e *executor) giveBack(req *protocol.Request, at clock.Reading) bool {
	if e.auth.rightsOn(req.Key)&access.Read == 0 {
		return false
	}
	hash := shard.Hash(req.Key)
	_, err := e.owner.GiveBack(at.Now, hash, req.Key, lease.Token(req.Token))
	if place, ok := e.node.Forwarder.Routes.RouteHash(hash); ok && errors.Is(err, owner.ErrNotOwner) {
		e.node.Forwarder.SendToOwner(place, e.conn.Lane, forward.VoidFill(req.Key, req.Token))
	}
	return true // on any other error the owner is stopping, which ends all leases
}
