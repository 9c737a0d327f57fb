// Package raftio adapts hashicorp/raft to a node's data directory and cluster port. It also works
// around behaviour of the library that would lose entries or stall a cluster; each workaround has
// its failure schedule in a comment. The package does not look into entries or snapshots: what the
// nodes agree on, and which nodes are members, is decided in package consensus.
//
// A node uses it in this order:
//
//  1. [New] makes the [Adapter].
//  2. [Inspect] verifies the log, and [OpenDisk] opens the files.
//  3. [Adapter.Connect] makes the transport. The first node of a cluster then calls [Adapter.Bootstrap].
//  4. [Adapter.Start] starts raft, and [Adapter.Deliver] runs in a goroutine until the node ends.
//  5. To stop, the node closes [Options.Ended], asks raft to shut down, calls [Adapter.Disconnect],
//     waits for raft, and calls [Disk.Close].
//
// The files:
//
//	adapter.go            assembles the parts and starts raft
//	config.go             raft's timeouts, and when it makes snapshots
//	disk.go               opens the files, and rewrites them in a recovery
//	inspect.go            finds damage before the files are opened
//	allocate_*.go         reserves disk space for the log
//	checksum_log.go       detects damaged entries
//	disk_writes.go        retries failed writes while raft waits
//	guarded_log.go        keeps the log consistent with an installed snapshot
//	guarded_votes.go      stops raft if a vote cannot be written
//	guarded_snapshots.go  refuses a snapshot that is older than the log
//	snapshot_files.go     makes room for a snapshot on a full disk
//	stream.go             connects to a node, and checks that the right node replies
//	transport.go          orders and corrects raft's messages
//	heartbeats.go         reduces the messages of an idle leader
//	future.go             ends the wait for a result that raft drops at its shutdown
//	log_writer.go         passes raft's log lines to the node's logger
package raftio
