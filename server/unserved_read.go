package server

import (
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// A plain read that no owner can serve is a miss, as it is for a client whose memcached is down. An error would do more
// harm: some clients give up the healthy node that sent it, and others take it for the end of their batch, and then give
// the replies behind it to later reads. Such a miss counts as unavailable, so that the outage shows.

// plainRead reports whether a request neither changes anything nor asks for a lease.
func plainRead(req *protocol.Request) bool {
	return mereRead(req) && req.Verb != protocol.VerbLG && req.Verb != protocol.VerbLeaseGet
}

// appendMiss appends the reply to a plain read without a value.
func appendMiss(dst []byte, req *protocol.Request) []byte {
	if req.Verb == protocol.VerbMG {
		return protocol.AppendMetaMiss(dst, &req.Echo)
	}
	return append(dst, protocol.LineEnd...)
}

// readPatience is how long a plain read waits for an owner that sends nothing at all. It is below a second, after which
// many clients give up this node, and above peerDiskReadLimit.
func (s *Server) readPatience() time.Duration { return s.cfg.forwardTimeout * 2 / 5 }
