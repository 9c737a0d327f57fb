package server

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/leasecache/leasecache/internal/access"
	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// The release of leases whose fills are not executed, and the requests that this node itself sends to an
// owner for that.

// forwardRejected sends the follow-up of a malformed request to the owner: the lease of a fill
// is released, or the old value is removed. It returns false if nothing was sent.
func (e *executor) forwardRejected(req *protocol.Request, err error) bool {
	if e.peerResult != nil || !e.srv.notOwner(err) {
		return false
	}
	place, ok := e.destination(req, shard.Hash(req.Key))
	if !ok {
		return false
	}
	do := voidFill(req.Key, req.Token)
	if req.Verb == protocol.VerbSet || req.Verb == protocol.VerbMS {
		do = protocol.Request{Verb: protocol.VerbLD, Key: req.Key}
	}
	raw, err := protocol.AppendRequest(nil, &do)
	if err != nil {
		return false
	}
	e.forward(req, place, raw, protocol.AppendError([]byte{}, req.Err))
	return true
}

// voidFill returns a request that releases the lease of a failed fill: it fills with an expired
// value. la would invalidate the key if the token is not that of a lease.
func voidFill(key []byte, token uint64) protocol.Request {
	return protocol.Request{Verb: protocol.VerbLS, Key: key, Token: token, HasToken: true, HasTTL: true, TTL: -1}
}

// leaseRelease returns a request that releases a lease that was just granted. The value that it
// was to refresh stays.
func leaseRelease(key []byte, token uint64) protocol.Request {
	return protocol.Request{Verb: protocol.VerbLA, Key: key, Token: token, HasToken: true}
}

// sendToOwner sends one of these requests, without waiting for the reply. If it is lost, the
// lease expires. It may be called under a bucket's lock.
func (s *Server) sendToOwner(at route.Place, lane int, do protocol.Request) {
	if raw, err := protocol.AppendRequest(nil, &do); err == nil {
		s.call(internode.Call{Node: at.Node.ID, Lane: lane, Payload: [][]byte{raw}})
	}
}

// grantedToken returns the token of the lease that a reply to lg grants.
func grantedToken(reply []byte) (uint64, bool) {
	line, _, _ := bytes.Cut(reply, []byte("\r\n"))
	words := bytes.Split(line, []byte{' '})
	if kind := string(words[0]); kind != "LE" && kind != "VA" && kind != "HD" {
		return 0, false
	}
	for _, w := range words[1:] {
		if len(w) > 1 && w[0] == 'L' {
			if token, err := strconv.ParseUint(string(w[1:]), 10, 64); err == nil {
				return token, true
			}
		}
	}
	return 0, false
}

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
	if place, ok := e.srv.routes.RouteHash(hash); ok && errors.Is(err, owner.ErrNotOwner) {
		e.srv.sendToOwner(place, e.lane, voidFill(req.Key, req.Token))
	}
	return true // on any other error the owner is stopping, which ends all leases
}
