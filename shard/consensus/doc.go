// Package consensus runs the control plane of a cluster: it connects the decisions of package
// control to the log (Raft), the clocks, the network and the data directory.
//
// A Node is one member. Its four parts are:
//
//	raft's FSM goroutine   applies the agreed entries to the State (fsm.go)
//	the agent              holds this node's session, and opens and closes shards as the
//	                       State says (agent.go); only the agent calls the Host
//	the leader loop        collects renewals, waits for sessions to expire and assigns shards;
//	                       idle unless this node leads (leader.go)
//	the cluster port       receives entries and renewals of other nodes (cluster_port.go)
//
// They share the State, under fsm.mu, and the log. This package never overrides an agreed entry.
// A proposal includes the state on which it is based, so it is harmless if it arrives twice or late.
//
// The data directory has the node's id and the directory's random id, called its birth
// (identity.go), and raft's log, vote and snapshots. It is locked while the process runs. Package
// internal/raftio adapts the Raft library to that directory and to the cluster port.
//
// The Go API of this package may change in any release.
package consensus
