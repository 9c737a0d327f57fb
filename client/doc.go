// Package client is the Go library of Leasecache: a cache in front of a database that never serves a value older than
// the database holds.
//
// The recommended way to use it is cache.New with sqlfence.Load and Fence.Write, from the packages
// [github.com/leasecache/leasecache/client/cache] and [github.com/leasecache/leasecache/client/sqlfence]:
//
//	fence := sqlfence.Postgres(db, sqlfence.Options{}) // or MySQL, or SQLite
//	c, err := client.New(client.Options{Addr: "127.0.0.1:11211", Fencer: fence})
//	cluster, err := c.Cluster(ctx)
//	err = fence.Install(ctx, cluster.ID, cluster.Shards) // once, or by `leasectl fence install`
//	prices := cache.New(c, "price", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int64) (cents int64, err error) {
//		err = tx.QueryRowContext(ctx, "SELECT cents FROM product WHERE id = $1", id).Scan(&cents)
//		return cents, err
//	}))
//	cents, err := prices.Get(ctx, 7)
//	err = prices.Update(ctx, 7, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
//		_, err := tx.ExecContext(ctx, "UPDATE product SET cents = $1 WHERE id = $2", 150, 7)
//		return err
//	}))
//
// Once the database has committed the update, no reader gets the old price. Other writers need `leasectl follow`,
// with which a program that only reads needs no fence.
//
// From this package, most programs need only [New], [Options] and the errors. [Client.Update] is for a write that
// changes several keys, and [Announce] for keys that are known only inside the transaction. Package sqlfence describes
// the forms of a transaction for ORMs and for pgx.
//
// # Low level
//
// The packages cache and sqlfence are built on the rest of this package. Use it directly to cache raw bytes under your
// own keys, or for a database that sqlfence does not support:
//
//	c, err := client.New(client.Options{TTL: time.Hour}) // the TTL is for writes that bypass the client
//	v, err := c.Get(ctx, "product:1", loadProduct) // miss → lease → load → fill
//	err = c.Update(ctx, []string{"product:1"}, write) // intent → write → commit or abort
//	err = c.Invalidate(ctx, "product:1") // for writers without an intent
//
// [Client.GetWithLease], [Client.BeginIntent] and their companions are lower still. Each is one step of the protocol,
// and the caller must keep the order of the steps.
//
// # What a loader must do
//
// The client calls a [Loader] after the server has replied, never before. The result may serve all calls for the key
// that began before the loader did, also in other programs, so it must depend on the key alone. A call that begins
// later, perhaps after an invalidation, gets that result only if the cache has accepted it. The loader
//
//   - reads the primary, not a replica;
//   - reads in a snapshot that it opens itself, never in a transaction that was
//     open before the loader was called;
//   - reads all rows of a value in one snapshot;
//   - returns [ErrNotFound] if the database has no such value, and any other error
//     for everything else. Only ErrNotFound is ever cached, as a negative entry.
//
// sqlfence.Load gives the loader such a transaction.
//
// # What a writer must do
//
// The function given to [Client.Update] runs while an intent is open on every key. It writes in one transaction, which
// first checks the fence, outside any savepoint. Its error reports the outcome of the transaction: nil for committed,
// [RolledBack] for certainly rolled back, anything else for unknown. After an unknown outcome, the keys are read from
// the database until the fence is raised.
//
// Fence.Write of package sqlfence returns such a function.
//
// # Clusters
//
// The address of any node is enough; several are better. The client reads the shard map and sends each request to the
// owner of its key. It follows shards that move. If it cannot reach an owner, another node forwards the request.
//
// Requests that are safe to repeat are retried until the context ends. A fill is not safe to repeat, and is never sent
// twice: a [TransportError] with Sent set means that its outcome is unknown. The client rejects a server that belongs
// to another cluster with [ErrOtherCluster].
//
// # Times
//
// Durations are rounded to what the wire format carries: milliseconds for leases, intents and waits. A time to live is
// rounded up to whole seconds, or to milliseconds if it is below a second. All deadlines count from a time before the
// request was sent.
//
// # Goroutines
//
// The package starts goroutines for its connections, for requests that wait for another reader's value, and, with the
// first connection, one that refreshes the shard map. [Client.Close] waits for all of them. It does not wait for the
// goroutines in which loaders run.
package client

// The files of this package. Start with client.go, which has an overview, then read get.go and update.go.
//
// The client:
//
//	client.go                 Client, and the retries of requests that are safe to repeat
//	options.go                Options and their defaults
//	errors.go                 the errors, and the marks RolledBack and Conflict
//	hooks.go                  what package cache needs beyond the API
//	namespace.go              the prefix of keys and tags
//
// Reads:
//
//	value.go                  Value, Loader and the options of a read
//	get.go                    Get: read, load, fill
//	first_read.go             the first request of Get, optimized for a hit
//	get_multi.go              GetMulti
//	distinct.go               removes repeated keys
//	key_list.go               reads many keys of one node with one lease-get
//	key_list_hits.go          the fast path for the hits of a lease-get
//	uncacheable.go            the keys whose readers need not wait for other clients
//	shared_loads.go           lets calls that miss the same key share a load
//	load_context.go           the context of a shared load
//	parked_read.go            waits on the server for another client's fill
//	lease.go                  the single steps: get a lease, fill, release
//	extend.go                 extends leases while their loader runs
//	reload.go                 the options that load a value although it is cached
//
// Writes:
//
//	update.go                 Update: open intents, write, end the intents
//	intent.go                 opens and ends intents
//	intent_set.go             Intents: what a write function gets, and reports back
//	announce.go               keys that are known only inside the transaction
//	tag_intent.go             intents on tags
//	tag_intent_limit.go       raises all fences when a shard has too many intents on tags
//	invalidate.go             invalidations without an intent
//	without_cache.go          writes while the cache is unreachable
//	pending_invalidations.go  invalidates the keys of those writes afterwards
//
// The database:
//
//	fence.go                  raises the fence for a lease in doubt
//	fence_installed.go        checks that the fence is installed for the cluster
//	database_identity.go      checks that the cluster caches this client's database
//
// The cluster:
//
//	cluster.go                ClusterInfo: the id and the number of shards
//	addresses.go              checks that all configured addresses belong to one cluster
//	shard_map.go              the routing table, made from the shard map
//	shard_map_refresh.go      the goroutine that reads the shard map again
//	route.go                  chooses the node for a request, and retries at others
//	batch.go                  sends many requests to their owners at once
//	nodes.go                  the set of known nodes
//	health.go                 whether a node replies, and the probe
//
// Connections:
//
//	close.go                  gives leases back, and closes everything
//	pool.go                   the connections to one node; dialling and backoff
//	login.go                  authenticates a new connection
//	conn.go                   one pipelined connection, and its writer
//	call.go                   requests that travel together
//	fifo.go                   the queue of calls in flight
//	receive.go                matches replies with calls
//	reply.go                  parses replies
//	timeouts.go               notices late calls and stalled connections
//	caller_io.go              lets a single caller write and read the socket itself
//	direct_socket_linux.go    the system calls for that
//	direct_socket_other.go    the fallback on other systems
//
// Metrics and logs:
//
//	stats.go                  the counters
//	observe.go                Observer and its events
//	observers.go              calls the observers
//	freshness.go              compares a sample of hits with the database
//	outage_log.go             logs the start and the end of a node's outage
//	default_logger.go         passes warnings to slog.Default if the program has set no logger
//	denied.go                 logs a missing permission
