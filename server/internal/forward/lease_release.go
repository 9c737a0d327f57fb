package forward

import (
	"bytes"
	"strconv"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/route"
)

// VoidFill returns a request that releases the lease of a failed fill: it fills with an expired
// value. la would invalidate the key if the token is not that of a lease.
func VoidFill(key []byte, token uint64) protocol.Request {
	return protocol.Request{Verb: protocol.VerbLS, Key: key, Token: token, HasToken: true, HasTTL: true, TTL: -1}
}

// leaseRelease returns a request that releases a lease that was just granted. The value that it
// was to refresh stays.
func leaseRelease(key []byte, token uint64) protocol.Request {
	return protocol.Request{Verb: protocol.VerbLA, Key: key, Token: token, HasToken: true}
}

// SendToOwner sends a request that releases a lease, without waiting for the reply. If it is lost, the
// lease expires. It may be called under a bucket's lock.
func (n *Node) SendToOwner(at route.Place, lane int, do protocol.Request) {
	if raw, err := protocol.AppendRequest(nil, &do); err == nil {
		n.call(internode.Call{Node: at.Node.ID, Lane: lane, Payload: [][]byte{raw}})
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
