package forward

import (
	"math"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
)

// An owner of an older release does not know the flags H and i. It gets the request again without them, behind the client's later ones. So that
// this stays rare, its next requests lack them from the start.

// basicFor is how soon an upgraded node gets the flags again.
const basicFor = 30 * clock.Second

func (n *Node) noteBasic(node string) {
	if p := n.peer(node); p != nil {
		p.basicUntil.Store(n.Clock.Now() + basicFor)
	}
}

func (n *Node) needsBasic(node string) bool {
	p := n.peer(node)
	return p != nil && n.Clock.Now() < p.basicUntil.Load()
}

// withoutOptionalFlags returns a request for a node that has not known it, or nil if it has no optional flags.
func withoutOptionalFlags(raw []byte) []byte {
	p := protocol.Parser{Limits: protocol.Limits{MaxLease: math.MaxInt64, MaxWait: math.MaxInt64, MaxIntent: math.MaxInt64}} // the owner has its own
	if _, status := p.Next(raw); status != protocol.Ready || !p.Request().HasOptionalFlags() {
		return nil
	}
	basic, _ := protocol.AppendRequest(nil, p.Request().WithoutOptionalFlags())
	return basic
}
