// Package plainclients checks promise P11 on three real nodes: the value of a plain client neither vanishes nor comes
// back. The torture looks only for stale values, so a cache that removed every value would pass it.
//
// Clients send set, add, cas, incr and delete to all nodes, also in pipelines. The nodes have ample memory, and the
// faults lose none of it: stalls that are shorter than a session, a cut between two nodes, drains and clean restarts.
// Each key has one client, which knows the states that the key can have, and judges each reply by them.
// Beside them, two Go clients share the carts, counters, one-time tickets and locks of package store. Some callers give up.
//
// A second run declares all keys durable, and checks P12. It adds crashes of one node and of all, a hang, a node that is cut off,
// a leader whose cluster port drops packets, a stop of two nodes and of all, kills of starting nodes, and flushes.
//
// It needs Linux, the command ip and root, and takes three minutes. `make unraced` runs it, and so does this:
//
//	go test ./internal/test/plainclients -v [-rounds 10] [-moves] [-seed 7] [-server /path/to/leasecached]
package plainclients
