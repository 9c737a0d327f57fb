// Package sqlfence keeps the fence of a Leasecache cluster in an SQL database: a small table
// with which the database itself rejects a writer whose intent has expired.
//
//	fence := sqlfence.Postgres(db, sqlfence.Options{})
//	err = fence.Install(ctx, cluster.ID, cluster.Shards)   // once, or leasectl fence install
//	c, err := client.New(client.Options{Fencer: fence, TTL: time.Hour}) // the TTL is for writes past the client
//	v, err := c.Get(ctx, key, fence.Loader(func(ctx context.Context, tx sqlfence.Tx, key string) (client.Value, error) {
//		…
//	}))
//	err = c.Update(ctx, keys, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
//		_, err := tx.ExecContext(ctx, "UPDATE …")
//		return err
//	}))
//
// It uses database/sql and imports no driver. It recognizes a driver's errors by their SQLSTATE
// (a method SQLState() string), their SQLite code (a method Code() int) or their MySQL number (a
// field Number). Package pgxfence does the same for pgx without database/sql. Package fencetest
// tests a database and its driver.
//
// # Who begins the transaction
//
//	Fence.Write     the fence. Its Conn is what the queries of sqlc, GORM and bun take
//	WriteTx         the fence, by the BeginTx of sqlx, bun or ent, for a transaction of their type
//	Fence.WriteVia  the program, which also commits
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
// So InTx begins the transaction with a context that does not end by itself. The caller's context
// ends only the statements before COMMIT. COMMIT has its own timeout, Options.CommitTimeout; after
// it the outcome is unknown. Every error before COMMIT means a certain rollback, even if ROLLBACK
// could not be sent, because a database does not commit without COMMIT. After COMMIT was sent, only
// the reply of the database counts, and a FATAL error of PostgreSQL is no such reply.
//
// The exception are tables of MySQL and MariaDB that have no transactions; see MySQL.
package sqlfence
