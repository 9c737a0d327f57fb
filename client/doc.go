// Package client is the Go library of Leasecache: a cache in front of a database, in which a slow reader cannot bring
// back a value that a writer has invalidated.
//
// The manual helps with [choosing an approach]. The simplest is a typed cache from
// [github.com/leasecache/leasecache/client/cache], which reads under a lease:
//
//	c, err := client.New(client.Options{Addr: "127.0.0.1:11211"})
//	prices := cache.New(c, "price", func(ctx context.Context, id int64) (cents int64, err error) {
//		err = db.QueryRowContext(ctx, "SELECT cents FROM product WHERE id = $1", id).Scan(&cents)
//		return cents, err
//	})
//	cents, err := prices.Get(ctx, 7)
//	err = prices.Invalidate(ctx, 7) // after a commit
//
// The old value then lasts from the commit until the invalidation. Update closes that gap too. It needs a fence from
// [github.com/leasecache/leasecache/client/sqlfence]:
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
// with which a program that only reads needs no fence. Package sqlcache builds on that, and caches SQL queries.
//
// From this package, most programs need only [New], [Options] and the errors. [Client.Update] is for a write that
// changes several keys, and [Announce] for keys that are known only inside the transaction. Package sqlfence describes
// the forms of a transaction for ORMs and for pgx. Package store keeps carts, sessions, counters and locks.
//
// # Low level
//
// The packages cache and sqlfence are built on the rest of this package. Use it directly only to cache raw bytes under
// your own keys, or for a database that sqlfence does not support:
//
//	c, err := client.New(client.Options{})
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
// must read the primary, in one snapshot that it opens itself, and return [ErrNotFound] if the database has no such value.
// sqlfence.Load gives it such a transaction. The manual has the complete [rules for a loader].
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
// Durations are rounded to what the wire format carries: milliseconds for leases, intents and waits. A TTL is
// rounded up to whole seconds, or to milliseconds if it is below a second. All deadlines count from a time before the
// request was sent.
//
// # What a call keeps
//
// The client and the packages below it copy each string that they keep beyond a call, so a caller may overwrite the
// string's memory afterwards, as Fiber does. In an id or an argument, they do not copy the slices and maps of a
// struct, and follow a pointer only to a string. The loader then gets a pointer to a copy. For the sake of enumerations,
// such a pointer stays as it is if it has methods, if it is in a type with MarshalText, or if it is unexported in a type
// with methods. In all these cases, and in a loader's closure, clone a string that comes from a request.
//
// A context cannot be copied, so each load ends with its caller, and no value is loaded with a context that serves the next request.
// Two things may still read the values of a context after its call has returned: a loader that a typed cache has abandoned, whose
// result is dropped, and CheckFreshness. To keep them from racing with the next request, pass c.Request.Context() with gin,
// c.UserContext() with Fiber 2, and c.Context() with Fiber 3, and not c itself.
//
// # Goroutines
//
// The package starts goroutines for its connections, for requests that wait for another reader's value, and, with the
// first connection, one that refreshes the shard map. [Client.Close] waits for all of them. It does not wait for the
// goroutines in which loaders run, nor for a name lookup.
//
// A client with a Fencer also checks its database once a second, until a minute after its last read. These checks get the values
// of the last reader's context, because a hook of the pool may need them.
//
// To read the source, begin with the overview in client.go, then read get.go and update.go.
//
// [rules for a loader]: https://github.com/leasecache/leasecache/blob/main/docs/client/README.md#rules-for-a-loader
// [choosing an approach]: https://github.com/leasecache/leasecache/blob/main/docs/choosing.md
package client
