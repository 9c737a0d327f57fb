package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/gate"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Options configure a Fence. The default of each option is in brackets.
type Options struct {
	// LockTimeout limits how long Fence waits for the writers of a shard [4 s, less than the
	// shortest lease in doubt].
	LockTimeout time.Duration
	// CommitTimeout limits the COMMIT of a write; after it the outcome is unknown [10 s]. If a
	// driver cannot cancel a COMMIT, the network's timeouts apply.
	CommitTimeout time.Duration
	// Isolation is the isolation level of writes on PostgreSQL, MySQL and MariaDB [the database's
	// default]. The fence works with every level.
	Isolation sql.IsolationLevel
	// Schema is the schema of the table leasecache_fence on PostgreSQL [the one that search_path
	// finds]. All programs must use the same one.
	Schema string
	// RolledBack reports whether an error of COMMIT means that the transaction was rolled back.
	// Set it for a driver whose errors this package does not recognize [none]. It is not asked
	// about a FATAL error of PostgreSQL, which may follow a commit.
	RolledBack func(err error) bool
}

// Tx is the transaction for a write or a load. Do not keep it, and do not send BEGIN, COMMIT,
// ROLLBACK or PREPARE TRANSACTION through it. Rows that are still open at its end are closed. Until then,
// only SQLite accepts other statements.
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Conn is a Tx with prepared statements. The queries that sqlc generates take it (as their DBTX), and so do GORM
// (as its ConnPool), bun and sqlx.PreparexContext.
type Conn interface {
	Tx
	// PrepareContext returns a statement for this transaction. If it is still open at the end, it is closed.
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
}

// ErrNotInstalled means that the fence has no row for a shard, so nothing may be written. Run
// `leasectl fence install`, or call Install with the id and the shard count of the cluster. The
// error text describes what the table has instead.
var ErrNotInstalled = rules.ErrNotInstalled

// ErrReplica means that a transaction reached a replica and not the primary, for example because a proxy
// sends reads there. A value that is read from a replica may be older than an invalidation.
var ErrReplica = rules.ErrReplica

// ErrPoolExhausted means that a loader or a write has waited in vain for a connection of a limited pool. A Get inside a
// transaction needs one more connection for each level, which the fence keeps free if the limit allows it.
var ErrPoolExhausted = gate.ErrExhausted

// Fence is the fence of one or more clusters in one database. It implements client.Fencer, and is
// safe for concurrent use.
type Fence struct {
	d    dialect
	o    *Options // a pointer, so that a Fence stays comparable
	gate *gate.Gate
	// writer is nil, or holds a token during a Write to a database with one writer at a time. The others must not wait inside the gate.
	writer   chan struct{}
	replicas *replicas.Set[*poolConn] // nil for SQLite
}

func gateOf(db *sql.DB) *gate.Gate {
	return gate.New(func() int { return db.Stats().MaxOpenConnections })
}

var _ client.Fencer = (*Fence)(nil)

// dialect is the implementation for one kind of database.
type dialect interface {
	undoRules

	install(ctx context.Context, cluster string, shards uint32) error
	// installed returns ErrNotInstalled if a shard has no row, else the result of rules.MayFill.
	installed(ctx context.Context, cluster string, shards uint32) error
	// order returns the rows of rules.Order.
	order(ctx context.Context, tx Tx) ([][]string, error)
	// identity returns the number in the row rules.Database, or an empty string.
	identity(ctx context.Context) (string, error)
	sign(ctx context.Context) (uint64, error)
	// inTx runs fn in a transaction after it has checked the fence rows. Its error is marked by
	// client.RolledBack if the rollback is certain.
	inTx(ctx context.Context, in client.Intents, fn func(Conn) error) error
	fence(ctx context.Context, cluster string, shard uint32, token int64, wait time.Duration) error
	// retire raises all rows of a cluster to the highest token, after its writers have ended.
	retire(ctx context.Context, cluster string) error
	// read runs fn in a transaction on the primary that has one new snapshot.
	read(ctx context.Context, fn func(Conn) error) error
	// readOne is read for one statement.
	readOne(ctx context.Context, fn func(Conn) error) error
	// checkMigration returns the result of a loader, or rules.ErrMigrated in its place. It may end the transaction.
	checkMigration(ctx context.Context, tx Conn, attempt rules.Attempt, result error) error
	// dropStandbys calls rules.DropStandbys if a write has failed because its server is read-only.
	dropStandbys(ctx context.Context, err error)

	// The rest is for transactions that the program begins.

	// checkFirst checks the fence rows at the beginning of the transaction.
	checkFirst(ctx context.Context, tx ExecQuerier, in client.Intents) error
	// checkNow checks the fence rows of announced keys at its end, without waiting for locks.
	checkNow(ctx context.Context, tx ExecQuerier, in client.Intents) error
	// stillOpen returns errEnded if the database has ended the transaction, nil if not, or another error.
	stillOpen(ctx context.Context, tx ExecQuerier) error
	// openAfterError is called before a rollback is reported, if stillOpen has returned nil. It returns errEndedByWrite if the
	// write has ended the transaction, or any other error of its query.
	openAfterError(ctx context.Context, tx ExecQuerier) error
	// mark marks the error of a transaction that was rolled back.
	mark(err error) error
	// rolledBack reports whether an error of COMMIT means a rollback.
	rolledBack(err error) bool
	// conflict is that of txRules.
	conflict(err error, ended bool) bool
}

// Filled returns the options with their defaults.
func (o Options) Filled() Options {
	o.Schema = strings.Clone(o.Schema)
	if o.LockTimeout <= 0 {
		o.LockTimeout = 4 * time.Second
	}
	if o.CommitTimeout <= 0 {
		o.CommitTimeout = 10 * time.Second
	}
	return o
}

// Install creates the table if it is missing, and the missing rows of the cluster's shards. It never
// changes a row, so it may run at each start, and while writers run. The first time, it needs the
// right to create a table.
//
// A cache that has lost its data directory is a new cluster, and writers of the old one may still commit. Install
// succeeds for it and updates work, but clients with this fence fill nothing until the old cluster is retired.
// Install then logs the command for that with slog's default logger, and Installed returns it in its error.
func (f *Fence) Install(ctx context.Context, cluster string, shards uint32) error {
	if err := rules.Install(cluster, shards); err != nil {
		return err
	}
	if err := f.d.install(ctx, cluster, shards); err != nil {
		return fmt.Errorf("sqlfence: install: %w", err)
	}
	rules.WarnIfUnused(ctx, f, cluster, shards)
	return nil
}

// Installed checks the fence of a cluster. It returns nil if the cluster may be used. It returns ErrNotInstalled if a shard has no
// row, and client.ErrMustNotFill if the cluster is retired (client.ErrRetired), or if one that was installed before it is not.
func (f *Fence) Installed(ctx context.Context, cluster string, shards uint32) error {
	err := f.d.installed(ctx, cluster, shards)
	if errors.Is(err, ErrNotInstalled) {
		order, _ := f.order(ctx) // the table may be missing
		err = rules.WithCure(err, cluster, order, f.flag(ctx), f.o.Schema)
	}
	return rules.Installed(err)
}

// flag returns the flag of leasectl for this database. A DSN is not known here, and might have a password.
func (f *Fence) flag(ctx context.Context) string {
	switch d := f.d.(type) {
	case *mysql:
		return "--mysql DSN"
	case *sqlite:
		var file string
		if d.db.QueryRowContext(ctx, "SELECT file FROM pragma_database_list WHERE name = 'main'").Scan(&file) != nil || file == "" || strings.ContainsAny(file, "'`") {
			return "--sqlite FILE"
		}
		return "--sqlite '" + file + "'"
	}
	return "--postgres DSN"
}

func (f *Fence) order(ctx context.Context) (order [][]string, err error) {
	err = f.d.read(ctx, func(tx Conn) (err error) {
		order, err = f.d.order(ctx, tx)
		return err
	})
	return order, err
}

// LaterClusters returns the clusters that were installed after this one, and are not retired. Writes through them do not
// invalidate its values, so a client warns of them.
func (f *Fence) LaterClusters(ctx context.Context, cluster string) ([]string, error) {
	order, err := f.order(ctx)
	if err != nil {
		return nil, fmt.Errorf("sqlfence: later clusters: %w", err)
	}
	return rules.Later(cluster, order)
}

// Retire permanently rejects all writers of a cluster, after those that have checked the fence have ended.
// It is for a cluster that has lost its data directories, and with them the knowledge of its writers: its
// successor, which has another id, may fill values only after that. A person must decide this, and no
// client does it by itself. It returns nil only if the database has acknowledged the commit.
func (f *Fence) Retire(ctx context.Context, cluster string) error {
	if err := f.d.retire(ctx, cluster); err != nil {
		return fmt.Errorf("sqlfence: retire cluster %s: %w", cluster, err)
	}
	return nil
}

// InTx runs fn in a transaction that has checked the fence for the intents, and commits it. ctx must
// be the context of the write function: it ends before the intents expire, and cancels the
// statements of fn.
//
// The error is meant for client.Update:
//
//	nil                         committed
//	marked client.RolledBack    not committed: fn failed (its error is wrapped), the database
//	                            rejected the transaction, ErrNotInstalled, or client.ErrFenced
//	marked client.Conflict      the same, because of a deadlock or a serialization failure
//	unmarked                    unknown, or the rollback has left changes in a table without
//	                            transactions; the intents record it
//
// The error describes this transaction alone. The intents also record a commit, so that Update does not
// report a rollback if a later transaction of the same write function fails.
//
// If ctx has ended, the error matches ctx.Err() and wraps the driver's error.
//
// If an earlier transaction under the same intents had an unknown outcome, InTx does nothing and
// returns an error. A panic of fn rolls back, and then reaches the caller.
//
// InTx is low level, for a client.WriteFunc that needs its Intents. The recommended form is [Fence.Write].
func (f *Fence) InTx(ctx context.Context, in client.Intents, fn func(tx Tx) error) error {
	return f.Write(func(_ context.Context, tx Conn) error { return fn(tx) })(ctx, in)
}

// writeFunc adds to a transaction what every write does before it takes its connection, and after it has released it.
func (f *Fence) writeFunc(tx client.WriteFunc) client.WriteFunc {
	return func(ctx context.Context, in client.Intents) error {
		if err := rules.Writer(ctx, in); err != nil {
			return err
		}
		err := f.gate.Write(ctx, func(ctx context.Context) error { return tx(ctx, in) })
		if err = rules.Outcome(in, rules.Ended(ctx, err)); err != nil {
			f.d.dropStandbys(ctx, err)
		}
		return err
	}
}

// Fence raises the row of a shard to at least token, after all writers that have checked the row have
// ended. It returns nil only if the database has acknowledged the commit. Do not call it while the
// caller has an open transaction on the shard: it would wait for that until LockTimeout.
//
// It is low level: a client calls it through Options.Fencer.
func (f *Fence) Fence(ctx context.Context, cluster string, shard uint32, token uint64) error {
	if err := rules.Token(token); err != nil {
		return err
	}
	err := f.gate.Fence(ctx, f.o.LockTimeout, func(wait time.Duration) error {
		return f.d.fence(ctx, cluster, shard, int64(token), wait)
	})
	f.d.dropStandbys(ctx, err)
	return rules.Fenced(shard, token, err)
}

// FenceMany is Fence for many shards in one transaction, but it skips each shard that has a writer. It returns the shards that
// are fenced, in ascending order. Only PostgreSQL has it; on other databases the error is errors.ErrUnsupported.
//
// It is low level: a client calls it after a takeover.
func (f *Fence) FenceMany(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error) {
	p, ok := f.d.(*postgres)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return p.sweep().Raise(ctx, cluster, tokens)
}

// scan reads rows of (shard, token).
func scan(rows *sql.Rows, err error) ([]rules.Row, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var list []rules.Row
	for rows.Next() {
		var shard, token int64
		if err := rows.Scan(&shard, &token); err != nil {
			return nil, err
		}
		list = append(list, rules.Row{Shard: uint32(shard), Token: uint64(token)})
	}
	return list, rows.Err()
}

// clusters reads the ids of the clusters that have rows, for an error message.
func clusters(rows *sql.Rows, err error) (list []string) {
	if err != nil {
		return nil
	}
	defer rows.Close()
	for rows.Next() {
		var name string
		if rows.Scan(&name) == nil {
			list = append(list, name)
		}
	}
	_ = rows.Err() // an error only makes the message less precise
	return list
}
