// Package pgsql is the fence in PostgreSQL, without the parts that depend on the driver: those
// begin and end the transactions.
//
// Writers and recoverers take an advisory lock for each shard before the row: writers a shared
// one, recoverers an exclusive one. The row locks alone would be correct, but PostgreSQL lets
// new FOR SHARE locks overtake a waiting UPDATE, so a steady stream of writers could delay it
// for ever. Advisory locks queue.
//
// Lock order: advisory locks in ascending order of shards, then rows in the same order. A
// recoverer takes one of each.
//
// The row lock must be FOR SHARE. FOR KEY SHARE does not prevent an UPDATE of the token, and a
// plain SELECT under REPEATABLE READ sees an old version of the row.
package pgsql

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/client/sqlfence/migrations"
)

// Session sends statements in a transaction. They have no parameters and need no statement that was
// prepared earlier: behind a pool such as PgBouncer, each transaction may run in another session of the
// database.
type Session interface {
	// Exec runs statements in one round trip, and returns the number of rows of the last one.
	Exec(ctx context.Context, statements ...string) (int64, error)
	// Query returns the rows of a statement as text. It may be slower than Exec.
	Query(ctx context.Context, statement string) ([][]string, error)
}

// ReadFunc calls fn with a read-only transaction.
type ReadFunc func(ctx context.Context, fn func(Session) error) error

// Schema is the schema of the fence's table. If it is empty, search_path finds the table.
type Schema string

// Table is the table's name in statements.
func (s Schema) Table() string {
	if s == "" {
		return "leasecache_fence"
	}
	return `"` + strings.ReplaceAll(string(s), `"`, `""`) + `".leasecache_fence`
}

// BeginRead begins the transaction of a loader, which is read-only and has one snapshot.
//
// It is READ WRITE first. A replica rejects that, and proxies that split reads from writes send the transaction to the
// primary. Pgpool-II may still send a read to the replica, unless it has seen a statement other than BEGIN and SELECT. It
// looks only at the first one here, so that is not BEGIN. The server joins the statements into one transaction.
//
// The first level is there to be changed: that fails if the connection was left in a transaction with a snapshot.
const BeginRead = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE; BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL transaction_read_only = on`

// BeginQuery is BeginRead for one statement. At READ COMMITTED, a statement takes its snapshot after its locks, so it needs no
// check by Catalog.
const BeginQuery = `SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ WRITE; BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL transaction_read_only = on`

// readWrite is the first statement of a transaction that writes. It fails on a replica, and Pgpool-II sends what follows
// to the primary. The user's default may be another one, because readers also raise the fence.
const readWrite = `SET TRANSACTION READ WRITE`

// OnPrimary ends a SELECT without tables, and so locks nothing. Pgpool-II sends that statement and the rest of its transaction to the
// primary. A volatile function would do that only if Pgpool-II has no list of functions.
const OnPrimary = ` FOR SHARE`

// KeepReadOnly follows readWrite in the transaction of a writer. Operators stop all writes with default_transaction_read_only, for
// example before a move to another server. The check of the fence then fails, as any other write does.
const KeepReadOnly = `SELECT set_config('transaction_read_only', 'on', true) WHERE current_setting('default_transaction_read_only') = 'on'` + OnPrimary

// Install creates the table if it is missing, and the missing rows of the cluster. Installations wait for each
// other, because two CREATE TABLE IF NOT EXISTS can collide in the catalogue.
func (s Schema) Install(ctx context.Context, run Session, cluster string, shards uint32) error {
	if _, err := run.Exec(ctx, readWrite, `SELECT pg_advisory_xact_lock(hashtextextended('leasecache_fence', 0))`); err != nil {
		return explain(err)
	}
	if err := s.alone(ctx, run, cluster); err != nil {
		return err
	}
	// A user without the right to create tables may still use an existing one.
	found, err := run.Query(ctx, `SELECT count(to_regclass(`+text(s.Table())+`))`)
	if err != nil {
		return err
	}
	if found[0][0] == "0" {
		if _, err := run.Exec(ctx, strings.Replace(migrations.Table(migrations.Postgres), "leasecache_fence", s.Table(), 1)); err != nil {
			return err
		}
	}
	if _, err := run.Exec(ctx, fmt.Sprintf(`INSERT INTO %s (cluster, shard, token) VALUES ('%s', 0, %d) ON CONFLICT DO NOTHING`,
		s.Table(), rules.Database, rand.Int64()), rules.TakePlace(s.Table(), cluster, text)); err != nil {
		return explain(err)
	}
	added, err := run.Exec(ctx, fmt.Sprintf(`INSERT INTO %s (cluster, shard, token) SELECT %s, s, 0 FROM generate_series(0, %d) AS s ON CONFLICT DO NOTHING`,
		s.Table(), text(cluster), shards-1))
	if err == nil && added > 0 {
		_, err = run.Exec(ctx, `ANALYZE `+s.Table()) // without statistics, the planner reads all rows for every check
	}
	return explain(err)
}

// Installed returns rules.ErrNotInstalled if a shard of the cluster has no row, else the result of rules.MayFill.
func (s Schema) Installed(ctx context.Context, run Session, cluster string, shards uint32) error {
	// One statement, because the first reads of each new client wait for it.
	found, err := run.Query(ctx, fmt.Sprintf(`SELECT coalesce(o.name, '%s'), coalesce(o.highest, 0),
		(SELECT count(*) FROM %s WHERE cluster = %s AND shard < %d), (true%s)::integer FROM (SELECT) AS one LEFT JOIN (%s) AS o (name, highest) ON true`,
		rules.Database, s.Table(), text(cluster), shards, s.unlessOthers(), rules.Order(s.Table())))
	if err != nil {
		return explain(err)
	}
	const rowsColumn, aloneColumn = 2, 3
	if found[0][rowsColumn] != strconv.FormatUint(uint64(shards), 10) {
		return s.missing(ctx, run, rules.NoRow(cluster, shards-1, s.clusters(ctx, run)))
	}
	if found[0][aloneColumn] == "0" {
		if err := s.alone(ctx, run, cluster); err != nil {
			return err
		}
	}
	return rules.MayFill(cluster, found)
}

// Order returns the rows of rules.Order.
func (s Schema) Order(ctx context.Context, run Session) ([][]string, error) {
	return run.Query(ctx, rules.Order(s.Table()))
}

// Instance returns the oids of the database and of the fence's table.
func (s Schema) Instance(ctx context.Context, run Session) (string, error) {
	found, err := run.Query(ctx, `SELECT oid::text || '/' || `+text(s.Table())+`::regclass::oid::text FROM pg_database WHERE datname = current_database()`)
	if err != nil || len(found) == 0 {
		return "", explain(err)
	}
	return found[0][0], nil
}

// Identity returns the number in the row rules.Database, or an empty string.
func (s Schema) Identity(ctx context.Context, run Session) (string, error) {
	found, err := run.Query(ctx, fmt.Sprintf(`SELECT token FROM %s WHERE cluster = '%s'`, s.Table(), rules.Database))
	if err != nil || len(found) == 0 {
		return "", explain(err)
	}
	return found[0][0], nil
}

// maxLocks is the number of shards up to which a writer takes advisory locks. By default, the lock table has room for
// about 6400 locks of all transactions. Updates of so many shards are too rare to delay a recoverer for ever.
const maxLocks = 1000

// Check locks the rows of a writer's shards, and compares them with its intents.
func (s Schema) Check(ctx context.Context, run Session, in client.Intents) error {
	if len(in.Guards()) == 0 {
		return nil // with client.OnlyAnnounced and MayAnnounce; with client.AllowWithoutCache, if the client does not know its cluster
	}
	return s.checkAfter(ctx, run, in, readWrite)
}

// CheckFirst is Check in a transaction that the program has begun. It fails after another query, and inside a savepoint:
// the end of that could release the locks, and is not the COMMIT that must follow.
func (s Schema) CheckFirst(ctx context.Context, run Session, in client.Intents) error {
	err := s.checkAfter(ctx, run, in, readWrite+`, NOT DEFERRABLE`) // which is the default, and not allowed in these cases
	if State(err) == "25001" {
		return fmt.Errorf("%w; the check must be the first statement of the outermost transaction", err)
	}
	return err
}

func (s Schema) checkAfter(ctx context.Context, run Session, in client.Intents, first string) error {
	guards := in.Guards()
	statements := []string{first, KeepReadOnly}
	if len(guards) > 0 && len(guards) <= maxLocks {
		statements = append(statements, lock("_shared", in.Cluster(), rules.Shards(guards)))
	}
	if len(guards) > 0 {
		statements = append(statements, s.Good(in.Cluster(), guards))
	}
	good, err := run.Exec(ctx, statements...)
	return s.Checked(ctx, run, in, good, err)
}

// CheckNow is Check for intents that were opened inside the transaction. If it succeeds, it takes one round trip. It does not
// wait for locks:
//
//	1: W1 has changed a row, and W2, which has locked the fence row of shard 3, waits for it. 2: a recoverer waits for
//	that fence row. 3: W1 announces a key of shard 3, and would wait behind the recoverer: a deadlock.
func (s Schema) CheckNow(ctx context.Context, run Session, in client.Intents) error {
	guards := in.Guards()
	takesLocks := len(guards) <= maxLocks
	condition := ""
	if takesLocks {
		condition = fmt.Sprintf(ifLocked, busyShards(in))
	}
	// This may be the first check, and lib/pq begins READ WRITE.
	good, err := run.Exec(ctx, KeepReadOnly, s.goodIf(in.Cluster(), guards, condition)+now)
	if err == nil && good == int64(len(guards)) {
		return nil
	}
	if err == nil && takesLocks { // compare would lock the rows without their advisory locks
		busy, err := run.Exec(ctx, busyShards(in)+OnPrimary)
		if err != nil {
			return fmt.Errorf("sqlfence: check: %w", explain(err))
		}
		if busy > 0 {
			return rules.Busy(errors.New("a recoverer is waiting for the row"))
		}
	}
	return s.compare(ctx, run, in, err, now)
}

// ifLocked is the condition that busyShards has taken all locks. A row is only locked after it has met all conditions.
const ifLocked = ` AND (SELECT count(*) FROM (%s) AS busy) = 0`

// busyShards is the statement that takes the shared advisory locks of a writer's shards without waiting, and returns the shards
// for which that fails.
func busyShards(in client.Intents) string {
	return fmt.Sprintf(`SELECT s FROM unnest('{%s}'::integer[]) AS s WHERE NOT pg_try_advisory_xact_lock_shared(%s)`,
		rules.Shards(in.Guards()), lockKey(in.Cluster()))
}

// now makes a locking read fail at once if it would have to wait.
const now = ` NOWAIT`

// compare finds out which row is missing or above its guard. err is the error of the statement that has locked the others.
func (s Schema) compare(ctx context.Context, run Session, in client.Intents, err error, now string) error {
	guards := in.Guards()
	var found [][]string
	if err == nil {
		found, err = run.Query(ctx, fmt.Sprintf(`SELECT shard, token FROM %s WHERE cluster = %s AND shard = ANY ('{%s}'::integer[]) ORDER BY shard FOR SHARE%s`,
			s.Table(), text(in.Cluster()), rules.Shards(guards), now))
	}
	switch State(err) {
	case serializationFailure:
		// The row has changed since the transaction's snapshot. REPEATABLE READ cannot see the new
		// token, and must not use the old one.
		return rules.Overtaken(guards)
	case lockNotAvailable:
		if now != "" {
			return rules.Busy(err)
		}
	}
	if err != nil {
		return fmt.Errorf("sqlfence: check: %w", explain(err))
	}
	rows := make([]rules.Row, len(found))
	for i, row := range found {
		shard, err1 := strconv.ParseUint(row[0], 10, 32)
		token, err2 := strconv.ParseUint(row[1], 10, 64)
		if err := errors.Join(err1, err2); err != nil {
			return fmt.Errorf("sqlfence: check: %w", err)
		}
		rows[i] = rules.Row{Shard: uint32(shard), Token: token}
	}
	return s.missing(ctx, run, rules.Check(in, rows, func() []string { return s.clusters(ctx, run) }))
}

// Good is the statement that locks the rows which are not above their guards. The guards are constants,
// which the server parses once; it would parse a parameter again for each row of the table.
func (s Schema) Good(cluster string, guards []client.Guard) string {
	return s.goodIf(cluster, guards, "")
}

// goodIf is Good with a further condition, which begins with AND.
func (s Schema) goodIf(cluster string, guards []client.Guard, condition string) string {
	if len(guards) == 1 { // most updates; without a join, the server plans it in half the time
		return fmt.Sprintf(`SELECT FROM %s WHERE cluster = %s AND shard = %d AND token <= %d%s FOR SHARE`,
			s.Table(), text(cluster), guards[0].Shard, guards[0].Token, condition)
	}
	tokens := make([]string, len(guards))
	for i, g := range guards {
		tokens[i] = strconv.FormatUint(g.Token, 10)
	}
	return fmt.Sprintf(`SELECT FROM %s AS f JOIN unnest('{%s}'::integer[], '{%s}'::bigint[]) AS g (shard, token) ON f.shard = g.shard AND f.token <= g.token
		WHERE f.cluster = %s%s ORDER BY f.shard FOR SHARE OF f`, s.Table(), rules.Shards(guards), strings.Join(tokens, ","), text(cluster), condition)
}

// lock is the statement that takes the advisory locks of some shards, which unnest keeps in ascending
// order. The database computes the keys, so that they are the same for clients in all languages.
func lock(shared, cluster, shards string) string {
	return fmt.Sprintf(`SELECT pg_advisory_xact_lock%s(%s) FROM unnest('{%s}'::integer[]) AS s`, shared, lockKey(cluster), shards)
}

// lockKey is the key of the advisory lock of shard s.
func lockKey(cluster string) string { return lockKeyOf(text(cluster), "s") }

// lockKeyOf is lockKey for two SQL expressions.
func lockKeyOf(cluster, shard string) string {
	return `hashtextextended('leasecache_fence ' || ` + cluster + ` || ' ' || ` + shard + `::text, 0)`
}

// Raise raises the row of a shard to at least token. It waits for the writers of the shard as long as wait.
func (s Schema) Raise(ctx context.Context, run Session, cluster string, shard uint32, token int64, wait time.Duration) error {
	id := strconv.FormatUint(uint64(shard), 10)
	raised, err := s.raise(ctx, run, cluster, max(1, wait.Milliseconds()), lock("", cluster, id), token, ` AND shard = `+id)
	if err == nil && raised == 0 {
		return s.missing(ctx, run, rules.NoRow(cluster, shard, s.clusters(ctx, run)))
	}
	return err
}

// Retire raises all rows of a cluster to the highest token. It waits for the cluster's writers until ctx ends.
// It takes no advisory locks, for which the lock table may be too small. The cluster is gone, so no stream of new
// writers overtakes it.
func (s Schema) Retire(ctx context.Context, run Session, cluster string) error {
	rows := fmt.Sprintf(`SELECT FROM %s WHERE cluster = %s ORDER BY shard FOR UPDATE`, s.Table(), text(cluster))
	raised, err := s.raise(ctx, run, cluster, 0, rows, math.MaxInt64, "")
	if err == nil && raised == 0 {
		return s.missing(ctx, run, rules.NoCluster(cluster, s.clusters(ctx, run)))
	}
	return err
}

// raise raises rows of a cluster, in a transaction at READ COMMITTED that has run nothing yet. timeout limits the
// wait for each lock, in milliseconds; 0 is no limit.
func (s Schema) raise(ctx context.Context, run Session, cluster string, timeout int64, lock string, token int64, only string) (rows int64, err error) {
	update := fmt.Sprintf(`UPDATE %s SET token = GREATEST(token, %d) WHERE cluster = %s%s`, s.Table(), token, text(cluster), only)
	rows, err = run.Exec(ctx,
		readWrite,
		`SET LOCAL synchronous_commit = on`, // the fence survives a crash, even if the application's own commits may not
		`SET LOCAL lock_timeout = `+strconv.FormatInt(timeout, 10),
		lock,
		update+s.unlessOthers())
	if err == nil && rows == 0 {
		if err := s.alone(ctx, run, cluster); err != nil {
			return 0, err
		}
		rows, err = run.Exec(ctx, update)
	}
	return rows, explain(err)
}

// clusters returns the ids of some clusters that have rows, for an error message.
func (s Schema) clusters(ctx context.Context, run Session) (list []string) {
	rows, err := run.Query(ctx, `SELECT DISTINCT cluster FROM `+s.Table()+` WHERE `+rules.IsCluster+` ORDER BY cluster LIMIT 4`)
	if err != nil {
		return nil // the message is less precise
	}
	for _, row := range rows {
		list = append(list, row[0])
	}
	return list
}

// text returns a string literal, whatever the setting of standard_conforming_strings.
func text(s string) string {
	s = strings.ReplaceAll(s, `'`, `''`)
	if strings.Contains(s, `\`) {
		return `E'` + strings.ReplaceAll(s, `\`, `\\`) + `'::text`
	}
	return `'` + s + `'::text`
}
