// Package sqlfence keeps the fence of a Leasecache cluster in an SQL database: a small table
// with which the database itself rejects a writer whose intent has expired.
//
//	fence := sqlfence.Postgres(db, sqlfence.Options{})
//	c, err := client.New(client.Options{Fencer: fence})
//	cluster, err := c.Cluster(ctx)
//	err = fence.Install(ctx, cluster.ID, cluster.Shards) // once, or by `leasectl fence install`
//	products := cache.New(c, "product", sqlfence.Query[int64](fence,
//		"SELECT name, cents FROM product WHERE id = $1", sqlfence.RowTo[Product]))
//	p, err := products.Get(ctx, 7)
//	err = products.Update(ctx, 7, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
//		_, err := tx.ExecContext(ctx, "UPDATE …")
//		return err
//	}))
//
// Values expire after ten minutes, which limits how long readers miss a write that bypasses the client. [Fence.UseReplicas] lets
// the loaders read replicas.
//
// The package uses database/sql and imports no driver. It recognizes a driver's errors by their SQLSTATE
// (a method SQLState() string), their SQLite code (a method Code() int) or their MySQL number (a
// field Number). Package pgxfence does the same for pgx without database/sql. Package fencetest
// tests a database and its driver.
//
// # Which form to use
//
// Read with [Query], [QueryList] or [QueryBatch], and write with [Fence.Write]. [Load] is the loader for several statements and for
// ORMs. The [Conn] of Load and Write works with plain SQL, and with the queries of sqlc, GORM and bun. The other forms are for these cases:
//
//   - [WriteTx]: an ORM needs a transaction of its own type, as sqlx, bun and ent do.
//   - [Fence.WriteVia]: an ORM or a middleware begins and commits the transaction itself.
//   - Package pgxfence: the program uses pgx without database/sql. Its Fence.Batch and Fence.Exec are the fast path
//     for PostgreSQL, with fewer round trips.
//
// [Fence.InTx], [Fence.Loader] and [Fence.Read] are low level, for programs that use package client without package
// cache.
//
// Update must enclose the outermost transaction. Keys that become known inside it are added by client.Announce.
//
// # Writers and recoverers
//
// The table leasecache_fence(cluster, shard, token) has a row for every shard, created by
// Install. Before its first write, a writer reads the rows of its shards in the same transaction.
// This locks them, so that no recoverer can raise them before the transaction ends. The writer
// gives up if a row is above its smallest token in that shard.
//
// A recoverer raises a row in a separate transaction. When the database has acknowledged that
// commit, every writer with a smaller token has either committed already, so that a new snapshot
// shows its write, or never will.
//
// # The outcome of COMMIT
//
// With database/sql it is hard to know whether COMMIT was sent. A transaction that was begun with
// a context is rolled back in the background when the context ends. Some drivers use that context
// for COMMIT too, and return its error while the server commits. Both cases may return
// sql.ErrTxDone.
//
// So the fence begins the transaction with a context that does not end by itself. The caller's context
// ends only the statements before COMMIT. COMMIT has its own timeout, Options.CommitTimeout; after
// it the outcome is unknown. Every error before COMMIT means a certain rollback, even if ROLLBACK
// could not be sent, because a database does not commit without COMMIT. After COMMIT was sent, only
// the reply of the database counts, and a FATAL error of PostgreSQL does not count as a reply.
//
// Tables of MySQL and MariaDB without transactions are the exception; see [MySQL].
package sqlfence
