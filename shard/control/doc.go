// Package control is the state machine of a cluster's control plane. It records the members, their
// sessions, the owner and epoch of each shard, and which writes may still commit in the source.
//
// The package is pure. State changes only by Apply, one Entry of the agreed log after the
// other, so all nodes that applied the same entries have the same State, to the byte of its
// Snapshot. There is no clock: durations are data, and the two parties that measure time, the
// Holder of a session and the Grantor that waits for sessions to expire, get readings from
// their callers. Nothing here does I/O, runs a goroutine or takes a lock; the caller makes one
// call at a time.
//
// A change takes three steps. A node proposes: it encodes an Entry that names the epoch,
// session or sequence on which it was decided. Every node executes: it decodes the entry from
// the log. Then it applies: if what the entry names still holds, it takes effect; otherwise it
// has none, and the Code gives the reason. So an entry may be proposed twice, late, or by a
// former leader.
//
// # Which node may serve
//
// A node serves a shard while its State gives the shard to the node's session, and that session
// is live by the node's own clocks. Another node gets the shard when the session was released,
// or when the leader has waited long enough for it to expire. Why the two never overlap:
//
//	1 The holder sends a renewal at t0. Once its own State has applied it, the session lasts
//	  until t0+TTL by the holder's clocks.
//	2 The leader applies the same entry later than t0. From then on it waits for the TTL and the
//	  largest difference of the clocks. A new leader waits as long from the first entry of its
//	  own term: everything that an older one committed was sent before that.
//	3 Expire, which the leader then proposes, names the renewal that it waited for. If a newer
//	  renewal came into the log before it, Expire has no effect.
//
// The Go API of this package may change in any release.
package control
