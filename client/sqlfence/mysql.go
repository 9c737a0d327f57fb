package sqlfence

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/client/sqlfence/migrations"
)

// MySQL returns the fence of a MySQL or MariaDB database. db must connect to the only primary, directly or
// through a proxy, and the driver's errors must be those of github.com/go-sql-driver/mysql.
//
// A write must not send statements that commit implicitly, such as DDL, TRUNCATE or LOCK TABLES. Its outcome is
// then unknown. A deadlock ends the write. Later statements of it are rejected in both cases.
//
// A rollback does not undo changes to a table without transactions, such as one of MyISAM or Aria. If the server warns of
// that (1196), the outcome is unknown. If the warning cannot be read, for example because the context has ended a statement and
// with it the connection, the outcome is unknown if the user can see such a table in any database.
func MySQL(db *sql.DB, o Options) *Fence {
	o = o.Filled()
	m := &mysql{db: db, o: o}
	m.engines.read = m.read
	return &Fence{d: m, o: &o, gate: gateOf(db), replicas: replicas.New(replicas.MySQL{StateOf: myState}, poolOf(db))}
}

// mysql is the fence in MySQL and MariaDB.
//
// A locking read sees the newest committed row under every isolation level, whatever the
// transaction's snapshot, and prevents an UPDATE of it until the transaction ends. InnoDB's
// row locks queue: a share lock does not overtake a waiting UPDATE. So, unlike in PostgreSQL,
// the row lock is enough. FORCE INDEX prevents a scan of a small table, which would lock all
// its rows.
//
// Lock order: rows in ascending order of shards. A recoverer takes one, or all of a cluster.
//
// InnoDB first makes the changes of a commit visible and then releases the locks. So a
// snapshot that is opened after the recoverer has locked the row shows all writes with smaller
// tokens. A fence must also be on disk; see durable.
type mysql struct {
	db *sql.DB
	o  Options

	engines   engines
	histories myHistories
}

const (
	myTable = `SELECT coalesce(max(engine), '') FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = 'leasecache_fence'`

	myCheck = `SELECT shard, token FROM leasecache_fence FORCE INDEX (PRIMARY) WHERE cluster = %s AND shard IN (%s) ORDER BY shard `
	myWait  = `LOCK IN SHARE MODE`
	// myNow fails if a row is locked. MariaDB executes the first comment, and MySQL the second. Older servers, which would
	// not lock the rows, reject NOWAIT.
	myNow = `/*M!100300 LOCK IN SHARE MODE */ /*!80001 FOR SHARE */ NOWAIT`

	// myLower and then myRaise raise rows to a token, and change also those that are high enough. For MySQL an
	// UPDATE that changes nothing is no write, so its COMMIT would not wait for the disk, not even for the
	// recoverer that has just raised the row.
	myLower = `UPDATE leasecache_fence FORCE INDEX (PRIMARY) SET token = GREATEST(token, %d) - 1 WHERE cluster = %s`
	myRaise = `UPDATE leasecache_fence FORCE INDEX (PRIMARY) SET token = token + 1 WHERE cluster = %s`

	// myInstalling makes installations wait for each other.
	myInstalling = identityQuery + ` AND shard = 0 FOR UPDATE`

	myRows = `SELECT shard, token FROM leasecache_fence WHERE cluster = %s ORDER BY shard`

	myOthers = `SELECT DISTINCT cluster FROM leasecache_fence WHERE ` + rules.IsCluster + ` ORDER BY cluster LIMIT 4`
)

// MySQL's error numbers.
const (
	myNoRight       = 1142
	myNoSuchTable   = 1146
	myNotUndone     = 1196 // a warning of ROLLBACK
	myLockTimeout   = 1205
	myDeadlock      = 1213
	myChanged       = 1020 // MariaDB: changed after the snapshot
	myReadOnly      = 1290 // the server has read_only
	myNoSavepoint   = 1305
	myTableChanged  = 1412 // after the snapshot
	myInTransaction = 1568 // the reply to SET TRANSACTION in a transaction
	myLocked        = 3572 // MySQL: NOWAIT; MariaDB returns myLockTimeout
	myRolledBack    = 3101 // group replication, in COMMIT

	myReadOnlyTransaction = 1792
)

// myBusy has the numbers of timeouts, of an interruption, and of too many connections.
var myBusy = []int{myLockTimeout, 1969, 3024, 1317, 1040, 1203, 1226}

func (m *mysql) install(ctx context.Context, cluster string, shards uint32) error {
	if len(cluster) > 64 {
		return fmt.Errorf("the cluster id %q is longer than 64 bytes", cluster)
	}
	if err := m.createTable(ctx); err != nil {
		return err
	}
	if err := m.write(ctx, "INSERT IGNORE INTO leasecache_fence (cluster, shard, token) VALUES "+newIdentity()); err != nil {
		return err
	}
	// In parts, because the length of a statement is limited.
	const part = 1000
	for from := uint32(0); from < shards; from += part {
		if err := m.createRows(ctx, cluster, from, min(from+part, shards)); err != nil {
			return err
		}
	}
	return nil
}

func (m *mysql) createTable(ctx context.Context) error {
	tx, err := m.beginOnPrimary(ctx, myStart)
	if err != nil {
		return err
	}
	defer tx.release()
	engine, err := myEngine(ctx, tx.conn)
	if err != nil || engine != "" {
		return err
	}
	if _, err := tx.conn.ExecContext(ctx, migrations.Table(migrations.MySQL)); err != nil {
		return err
	}
	_, err = myEngine(ctx, tx.conn)
	return err
}

func (m *mysql) createRows(ctx context.Context, cluster string, from, to uint32) error {
	var q strings.Builder
	q.WriteString("INSERT IGNORE INTO leasecache_fence (cluster, shard, token) VALUES ")
	for s := from; s < to; s++ {
		if s > from {
			q.WriteByte(',')
		}
		fmt.Fprintf(&q, "(%s,%d,0)", myText(cluster), s)
	}
	statements := []string{q.String()}
	if from == 0 {
		statements = []string{myInstalling, rules.TakePlace("leasecache_fence", cluster, myText), q.String()}
	}
	for attempt := 0; ; attempt++ {
		err := m.write(ctx, statements...)
		if myNumber(err) != myDeadlock || attempt == 10 { // with another Install
			return err
		}
	}
}

// write executes statements in a transaction, also a single one, because a session may not commit by itself.
func (m *mysql) write(ctx context.Context, statements ...string) error {
	tx, err := m.beginOnPrimary(ctx, myStart)
	if err != nil {
		return err
	}
	defer tx.release()
	for _, statement := range statements {
		if _, err := tx.conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return tx.commit(ctx, m.o.CommitTimeout)
}

// myEngine returns the engine of the fence's table, or "" if there is no table. Engines without row locks are an
// error.
func myEngine(ctx context.Context, conn *sql.Conn) (engine string, err error) {
	if err := conn.QueryRowContext(ctx, myTable).Scan(&engine); err != nil {
		return "", err
	}
	if engine != "" && !strings.EqualFold(engine, "InnoDB") {
		return "", fmt.Errorf("the table leasecache_fence has the engine %s, which has no row locks; run ALTER TABLE leasecache_fence ENGINE=InnoDB", engine)
	}
	return engine, nil
}

func (m *mysql) identity(ctx context.Context) (string, error) { return identityIn(ctx, m.read) }

func (*mysql) order(ctx context.Context, tx Tx) ([][]string, error) { return orderIn(ctx, tx) }

func (m *mysql) dropStandbys(ctx context.Context, err error) {
	if myNumber(err) == myReadOnly {
		rules.DropStandbys(ctx, m.db.Stats().Idle, func(ctx context.Context) error { return m.read(ctx, func(Conn) error { return nil }) })
	}
}

func (m *mysql) installed(ctx context.Context, cluster string, shards uint32) error {
	m.engines.await(ctx) // for a write that fails while the server is unreachable
	tx, err := m.beginOnPrimary(ctx, mySnapshot)
	if err != nil {
		return err
	}
	defer tx.release()
	rows, err := scan(tx.conn.QueryContext(ctx, fmt.Sprintf(myRows, myText(cluster))))
	if err != nil {
		return myMissing(err)
	}
	return usable(ctx, tx.conn, cluster, shards, rows, myOthers)
}

func (m *mysql) inTx(ctx context.Context, in client.Intents, fn func(Conn) error) error {
	m.engines.refresh()
	u, err := m.transact(ctx, in, fn)
	return m.verdict(ctx, in, u, err)
}

// transact is inTx up to the release of the connection.
func (m *mysql) transact(ctx context.Context, in client.Intents, fn func(Conn) error) (undo, error) {
	tx, err := m.begin(ctx, m.o.Isolation)
	if err != nil {
		return undone, client.RolledBack(fmt.Errorf("sqlfence: begin: %w", err))
	}
	defer tx.release()
	if err := m.check(ctx, tx.conn, in, myWait); err != nil {
		return undone, m.mark(err)
	}
	err = fn(tx)
	tx.closeOpen()
	u := m.undoAfter(ctx, tx.conn, err)
	if err = tx.settle(ctx, err); err == nil {
		err = m.mark(rules.Announced(ctx, in, func(in client.Intents) error { return m.checkNow(ctx, tx.conn, in) }))
		if err != nil && undoByWarnings(ctx, tx.conn) == kept { // the check may have made the server roll back
			return kept, err
		}
	}
	if err != nil {
		if tx.open {
			u = rollBackAndAsk(ctx, tx)
		}
		return u, err
	}
	err = tx.commit(ctx, m.o.CommitTimeout)
	tx.discard = err != nil
	return m.undoAfter(ctx, tx.conn, err), tx.outcome(err, m.rolledBack)
}

// rolledBack reports whether the database has replied that COMMIT was rolled back. "Got error during
// COMMIT" (1180) does not mean that.
func (m *mysql) rolledBack(err error) bool {
	n := myNumber(err)
	return n == myDeadlock || n == myRolledBack || m.o.RolledBack != nil && m.o.RolledBack(err)
}

func (m *mysql) checkFirst(ctx context.Context, tx ExecQuerier, in client.Intents) error {
	m.engines.refresh()
	return m.check(ctx, tx, in, myWait)
}

func (m *mysql) checkNow(ctx context.Context, tx ExecQuerier, in client.Intents) error {
	err := m.check(ctx, tx, in, myNow)
	if n := myNumber(err); n == myLocked || n == myLockTimeout {
		return rules.Busy(err)
	}
	return err
}

func (m *mysql) stillOpen(ctx context.Context, tx ExecQuerier) error { return m.isOpen(ctx, tx) }

// openAfterError: stillOpen has asked.
func (m *mysql) openAfterError(context.Context, ExecQuerier) error { return nil }

func (m *mysql) mark(err error) error { return marked(err, m.conflict(err, false)) }

// check locks the rows of the guards in ascending order. lock is myWait or myNow.
func (m *mysql) check(ctx context.Context, tx ExecQuerier, in client.Intents, lock string) error {
	guards := in.Guards()
	if len(guards) == 0 {
		return nil // with client.OnlyAnnounced; with client.AllowWithoutCache, if the client does not know its cluster
	}
	rows, err := scan(tx.QueryContext(ctx, fmt.Sprintf(myCheck+lock, myText(in.Cluster()), rules.Shards(guards))))
	if myNumber(err) == myChanged {
		return rules.Overtaken(guards)
	}
	if err != nil {
		return fmt.Errorf("sqlfence: check: %w", myMissing(err))
	}
	return rules.Check(in, rows, func() []string { return clusters(tx.QueryContext(ctx, myOthers)) })
}

func (m *mysql) fence(ctx context.Context, cluster string, shard uint32, token int64, wait time.Duration) error {
	// If the client stops waiting, the server may not notice, and the waiting UPDATE would hold up writers.
	// The server's own limit is in whole seconds.
	ctx, cancel := context.WithTimeout(ctx, wait+durableWithin)
	defer cancel()
	others, err := m.raise(ctx, fmt.Sprintf("%s AND shard = %d", myText(cluster), shard), token, wait)
	if err == errNoRows {
		return rules.NoRow(cluster, shard, others)
	}
	return err
}

// retire raises all fence rows of a cluster to their highest value. It may take longer than fence: there can be many rows.
func (m *mysql) retire(ctx context.Context, cluster string) error {
	others, err := m.raise(ctx, myText(cluster), math.MaxInt64, retireTimeout)
	if err == errNoRows {
		return rules.NoCluster(cluster, others)
	}
	return err
}

// raise raises the rows of a condition to at least token, and returns when that is on disk. With errNoRows it
// returns the clusters that have rows.
func (m *mysql) raise(ctx context.Context, where string, token int64, within time.Duration) (others []string, err error) {
	tx, err := m.beginOnPrimary(ctx, myStart)
	if err != nil {
		return nil, err
	}
	defer tx.release()
	set, err := settings(ctx, tx.conn)
	if err != nil {
		return nil, err
	}
	if err := set.refusal(); err != nil {
		return nil, err
	}
	if _, err := myEngine(ctx, tx.conn); err != nil {
		return nil, err
	}
	if err := tx.lockTimeout(ctx, within); err != nil {
		return nil, err
	}
	lctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if _, err := tx.conn.ExecContext(lctx, fmt.Sprintf(myLower, token, where)); err != nil {
		return nil, myMissing(err)
	}
	res, err := tx.conn.ExecContext(lctx, fmt.Sprintf(myRaise, where))
	if err != nil {
		return nil, err
	}
	if n, err := res.RowsAffected(); err != nil {
		return nil, err
	} else if n == 0 {
		return clusters(tx.conn.QueryContext(ctx, myOthers)), errNoRows
	}
	if err := tx.commit(ctx, m.o.CommitTimeout); err != nil {
		tx.discard = true
		return nil, err
	}
	if set.commitIsDurable() {
		return nil, nil
	}
	return nil, tx.durable(ctx)
}

// read runs fn in one snapshot on the primary. It does not declare its transaction READ ONLY, because proxies send such transactions
// to replicas.
func (m *mysql) read(ctx context.Context, fn func(Conn) error) error {
	tx, err := m.beginOnPrimary(ctx, mySnapshot)
	if err != nil {
		return err
	}
	defer scope.Of(ctx).CleanUp(tx.release)
	defer tx.closeOpen()
	return fn(tx)
}

func (m *mysql) readOne(ctx context.Context, fn func(Conn) error) error { return m.read(ctx, fn) }

// tryReadOnly runs a statement in a read-only transaction, and discards its rows. So a proxy may send it to a replica.
func (m *mysql) tryReadOnly(ctx context.Context, begun func(), statement string, args []any) error {
	tx, err := m.connect(ctx, func(t *connTx) error {
		return t.start(ctx, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", "START TRANSACTION READ ONLY")
	})
	if err != nil {
		return err
	}
	defer tx.release()
	begun()
	rows, err := tx.conn.QueryContext(ctx, statement, args...)
	if err != nil {
		return err
	}
	return rows.Close()
}

// checkMigration returns ErrMigrated if a table has changed under a load. It relies on InnoDB, which refuses to read a table that was
// built after the snapshot.
func (m *mysql) checkMigration(_ context.Context, conn Conn, _ rules.Attempt, result error) error {
	tx := conn.(*connTx)
	if tx.migrated.Load() || myNumber(result) == myTableChanged {
		return fmt.Errorf("%w (error %d)", rules.ErrMigrated, myTableChanged)
	}
	return result
}

// myText returns a string literal whose meaning does not depend on sql_mode.
func myText(s string) string { return fmt.Sprintf("_ascii x'%x'", s) }

func myMissing(err error) error {
	switch myNumber(err) {
	case myNoSuchTable:
		return rules.NoTable(err)
	case myNoRight:
		return rules.NoRight(err)
	}
	return err
}

// durableWithin is how long to wait until a fence is on disk, if COMMIT does not wait for that. The server
// writes its log every second.
const durableWithin = 5 * time.Second
