// Package server is the data plane of a node. It executes the commands of clients in the shards
// that this node owns, and forwards the other commands to their owners.
//
// [New] makes a [Server] from a [Config]. With a keeper of package shard/single the server owns all
// shards. In a cluster, the control plane tells it through [Host] which shards to serve.
//
// The package connects others: transport carries the bytes, protocol parses them, owner applies the
// rules of a key under its lock, route finds the node for a request, and reply keeps the replies
// in order. To read the code, begin with the overview of the type executor in executor.go.
//
// # Files
//
// The life of a server:
//
//	server.go               Config, New, serving and stopping
//	check.go                validates a Config without starting a server
//	limits.go               divides the memory among values, leases and connections
//	heap_trimmer.go         returns unused heap memory to the system
//	host.go                 lets the control plane open and close shards and extend the session
//	session_validity.go     suspends the session when a clock passes its end
//	clock.go                the monotonic clock of the rules
//	readiness.go            whether the node is ready for requests
//
// The path of a request:
//
//	client_conn.go          the handler of a client's connection, for package transport
//	executor.go             parses requests and selects the command
//	auth.go                 logins
//	auth_rights.go          the rights that each request needs
//	denied_commands.go      commands that the operator has disabled
//	overload.go             rejects reads while the node is overloaded
//	near.go                 holds back the replies to writers while clients have copies
//	large_value.go          stores a large value in parts
//	disk_read.go            pauses a connection while values are read from disk
//	viewer.go               composes the reply to a hit, under the bucket's lock
//	editor.go               decides conditional stores, under the bucket's lock
//	lease_release.go        releases the lease of a fill that is not executed
//
// The commands:
//
//	cmd_classic.go          get, set, add, replace, delete, touch, flush_all
//	cmd_change.go           append, prepend, cas, incr, decr, gat
//	cmd_meta.go             mg, ms, md, ma, me
//	cmd_lease.go            the commands of readers: lg, ls, le
//	cmd_write.go            the commands of writers: ld, lw, lc, la, lt, lf
//	cmd_tag_intent.go       lw, lc and la for a tag
//	cmd_cluster.go          lm, ln
//	cmd_mcrouter.go         lease-get, lease-set
//	cmd_dump.go             lru_crawler metadump and mgdump
//	key_walk.go             visits all keys for them
//	cmd_memlimit.go         cache_memlimit
//	cmd_admin.go            memcached's tuning commands, and shutdown
//	cmd_stats.go            stats; stats_*.go have its reports and counters
//	cmd_watch.go            watch; watchers.go and watch_*.go deliver the events
//
// Forwarding to other nodes:
//
//	forwarded_request.go    sends a request to the owner of its shard
//	peer_conn.go            executes a forwarded request on the owner
//	read_batch.go           sends the plain reads of a connection to their owners together
//	read_call.go            one call of such a batch
//	read_stream.go          finishes a batch with large values or failed calls
//	window.go               limits the bytes that a connection has at other nodes
//	multi_get.go            splits a gat or lease-get of several keys among their owners
//	all_shards_request.go   sends a request that concerns every shard to all owners
//	outstanding.go          keeps a retried request from overtaking a later one
//	owner_lookup.go         waits for a newer shard map when an owner is gone
//	origin.go               tells the owner which client sent a request
//	node_query.go           queries between the admin ports of nodes
//
// Operations and measurements, mostly for package admin:
//
//	admin_operations.go     invalidates, flushes and fences on behalf of an operator
//	key_page.go             lists the keys of all nodes, page by page
//	loss_log.go             logs the values that moves and restarts lose
//	client_certificates.go  remembers when the certificates of clients end
//	epoch_check.go          waits until the owners have reached an epoch
//	disk_tier.go            resizes the disk tier; loads and saves values around a restart
//	snapshot.go             the current counters, shards and keys
//	events.go               the events of keys; recent_events.go has a cheaper form for counting
//	signals.go              latencies and the age of doubts
//	outcomes.go             counts commands by their outcome
//	hang_up.go              the requests that are left when a client has gone
//	unserved_read.go        a plain read that no owner can serve is a miss
//	unavailable_reason.go   counts rejected requests by their reason
//	sampler.go              samples requests for latencies and hot keys
//	monitor.go              measures the delays of this process and of other nodes
//	busiest_host.go         finds the client address with the most connections
//	trace.go                logs the commands of clients
//	rusage_*.go             the processor time of the process
package server
