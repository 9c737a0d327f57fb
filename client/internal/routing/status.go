package routing

import (
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
)

// Status is what a router knows of its cluster.
type Status struct {
	Routed     bool // requests go to the owners of a cluster, and not to a single server
	MapVersion uint64
	AwayFor    time.Duration // for how long no node has replied
	LostFor    time.Duration // for how long no node has reached some owner

	Dials, DialErrors, Moved, Maps uint64 // see client.Stats
}

// Status returns the present state.
func (rt *Router) Status() Status {
	t := rt.table.Load()
	return Status{
		Routed: t.owners != nil, MapVersion: t.version, AwayFor: rt.awayFor(), LostFor: rt.lostFor(),
		Dials: rt.wire.Dials.Load(), DialErrors: rt.wire.DialErrors.Load(), Moved: rt.moved.Load(), Maps: rt.maps.Load(),
	}
}

// Busy reports whether a request that is not parked waits for its reply.
func (rt *Router) Busy() bool { return rt.nodes.busy() }

// Owner describes the node to which the requests for a key go first. The type health explains the states.
type Owner struct {
	Reads, Parked                  *conn.Pool // nil if the shard has no owner
	Lost, InTrouble, Hangs, Silent bool
}

// Owner returns the owner of a key by the shard map, or the single server.
func (rt *Router) Owner(key []byte) Owner {
	t := rt.table.Load()
	n := t.owner(key)
	if t.owners == nil {
		n = t.nodes[0]
	}
	if n == nil {
		return Owner{Lost: true, InTrouble: true}
	}
	h := &n.health
	return Owner{Reads: n.shared, Parked: n.parked, Lost: h.lost.Load() != nil, InTrouble: h.inTrouble(), Hangs: h.hangs(), Silent: h.is(stateSilent)}
}

// LostFor returns for how long the client has reached neither the owner of a key, nor a node that does.
func (rt *Router) LostFor(key []byte) time.Duration {
	lost := rt.awayFor()
	if owner := rt.table.Load().owner(key); owner != nil {
		if since := owner.health.lost.Load(); since != nil {
			lost = max(lost, time.Since(*since))
		}
	}
	return lost
}
