// Package peer implements the connections between the nodes of a cluster, on the cluster port.
//
// What one connection carries:
//
//	dialer                              listener
//	'R' or 'P', hello ────────────────▶
//	                  ◀──────────────── hello, verdict
//	verdict           ────────────────▶
//	R: the bytes of a raft stream, both ways
//	P: frames; requests ──────────────▶ ◀────────────── replies, in any order
//
// Both sides check the other's hello on every connection (refusal.go). They refuse another cluster or
// incarnation, another protocol version, and an id that is taken. A verdict is "welcome" or one
// sentence that says what to do, and both sides read it before the connection closes. The head
// of a hello (magic, version, length) and the form of a verdict never change, so any two
// versions can report that they are incompatible.
//
// A Listener passes raft streams to a net.Listener and frames to a Handler. A Pool keeps
// connections to other nodes and sends calls without ever blocking the caller. Exchange and
// DialRaft dial an address, for a node that does not know yet which node is there.
//
// The Done callback of a call reports whether the request can have reached the other node. "Not sent" is
// certain: if a call fails while its frame waits, the frame is overwritten with one that the
// other side skips. "Sent" means unknown: the other node may have served the request, may still
// serve it, or never received it. It never serves it after the deadline (deadline.go), nor
// after a later call of the same lane (lane_order.go).
//
// This package does not look into payloads, and knows nothing of Raft, shards or the client
// protocol.
//
// With Config.TLS all of this is inside mutual TLS. Without it a program that reaches the port is
// trusted, so the port then belongs on a private network.
package peer
