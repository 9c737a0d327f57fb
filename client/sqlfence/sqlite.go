package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/client/sqlfence/migrations"
)

// SQLite returns the fence of an SQLite database in a file. All processes that write to the file must use the
// fence. An in-memory database, which belongs to one connection, needs no fence.
//
// Open the database in WAL mode and with a busy timeout. Otherwise loaders and writers that run at the same
// time fail with SQLITE_BUSY.
func SQLite(db *sql.DB, o Options) *Fence {
	o = o.Filled()
	return &Fence{d: &sqlite{db: db, o: o, turn: make(chan struct{}, 1)}, o: &o, gate: gateOf(db), writer: make(chan struct{}, 1)}
}

// sqlite is the fence in SQLite.
//
// Writers and recoverers use BEGIN IMMEDIATE, so there is one of them at a time, and a writer needs no other
// lock to keep the row unchanged. sql.Tx cannot send this statement with every driver, so see connTx.
//
// SQLite does not queue. A transaction that finds the database locked can only retry, and a writer that has
// just finished usually wins. So turn is a queue within the process. Between processes there is none.
type sqlite struct {
	transactional
	db   *sql.DB
	o    Options
	turn chan struct{} // holds a token while a transaction of this process writes
}

const (
	liteRows = `WITH RECURSIVE s (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n + 1 < ?2)
	INSERT INTO leasecache_fence (cluster, shard, token) SELECT ?1, n, 0 FROM s WHERE true ON CONFLICT DO NOTHING`

	liteCheck = `SELECT shard, token FROM leasecache_fence WHERE cluster = ? AND shard IN (%s)`

	// liteWrite changes nothing, but makes its transaction the writer.
	liteWrite = `UPDATE leasecache_fence SET token = token WHERE false`

	liteOthers = `SELECT DISTINCT cluster FROM leasecache_fence WHERE ` + rules.IsCluster + ` ORDER BY cluster LIMIT 4`

	// liteLower and then liteRaise raise the rows from shard ?2 to ?3 to a token, and change also those that are high
	// enough. So the COMMIT waits for the disk, also for a recoverer that died before its own was there.
	liteLower = `UPDATE leasecache_fence SET token = max(token, ?4) - 1 WHERE cluster = ?1 AND shard BETWEEN ?2 AND ?3`
	liteRaise = `UPDATE leasecache_fence SET token = token + 1 WHERE cluster = ?1 AND shard BETWEEN ?2 AND ?3`

	liteAll = `SELECT shard, token FROM leasecache_fence WHERE cluster = ? ORDER BY shard`
)

const liteBusy = 5 // a result code, without its extension

// liteCode returns the result code of a driver's error, or 0.
func liteCode(err error) int {
	var ce interface{ Code() int }
	if errors.As(err, &ce) {
		return ce.Code() & 0xff
	}
	return 0
}

func (s *sqlite) install(ctx context.Context, cluster string, shards uint32) error {
	tx, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer tx.release()
	if _, err := tx.conn.ExecContext(ctx, migrations.Table(migrations.SQLite)); err != nil {
		return err
	}
	if _, err := tx.conn.ExecContext(ctx, "INSERT INTO leasecache_fence (cluster, shard, token) VALUES "+newIdentity()+" ON CONFLICT DO NOTHING"); err != nil {
		return err
	}
	if _, err := tx.conn.ExecContext(ctx, rules.TakePlace("leasecache_fence", cluster, liteText)); err != nil {
		return err
	}
	if _, err := tx.conn.ExecContext(ctx, liteRows, cluster, int64(shards)); err != nil {
		return err
	}
	return tx.commit(ctx, s.o.CommitTimeout)
}

func (s *sqlite) inTx(ctx context.Context, in client.Intents, fn func(Conn) error) error {
	tx, err := s.begin(ctx)
	if err != nil {
		return client.RolledBack(fmt.Errorf("sqlfence: begin: %w", err))
	}
	defer tx.release()
	if err := s.checkNow(ctx, tx.conn, in); err != nil {
		return s.mark(err)
	}
	if err := tx.settle(ctx, fn(tx)); err != nil {
		return err
	}
	if err := rules.Announced(ctx, in, func(in client.Intents) error { return s.checkNow(ctx, tx.conn, in) }); err != nil {
		return s.mark(err)
	}
	// After most errors of COMMIT, such as SQLITE_BUSY, the transaction is still open. If
	// ROLLBACK succeeds, nothing was committed. If there is no transaction to roll back, the
	// outcome is unknown.
	return tx.outcome(tx.commit(ctx, s.o.CommitTimeout), func(err error) bool {
		return tx.rollback() == nil || s.rolledBack(err)
	})
}

// checkFirst begins to write, because the transaction may have begun as a reader. If it has an old snapshot, that fails.
func (s *sqlite) checkFirst(ctx context.Context, tx ExecQuerier, in client.Intents) error {
	if _, err := tx.ExecContext(ctx, liteWrite); err != nil {
		return fmt.Errorf("sqlfence: check: %w", liteMissing(err))
	}
	return s.checkNow(ctx, tx, in)
}

func (s *sqlite) stillOpen(ctx context.Context, tx ExecQuerier) error { return s.isOpen(ctx, tx) }

// openAfterError: stillOpen has asked.
func (s *sqlite) openAfterError(context.Context, ExecQuerier) error { return nil }

func (s *sqlite) mark(err error) error { return marked(err, s.conflict(err, false)) }

func (s *sqlite) rolledBack(err error) bool { return s.o.RolledBack != nil && s.o.RolledBack(err) }

// checkNow compares the rows of the guards. Only the writer can change them.
func (s *sqlite) checkNow(ctx context.Context, tx ExecQuerier, in client.Intents) error {
	guards := in.Guards()
	if len(guards) == 0 {
		return nil // with client.OnlyAnnounced; with client.AllowWithoutCache, if the client does not know its cluster
	}
	rows, err := scan(tx.QueryContext(ctx, fmt.Sprintf(liteCheck, rules.Shards(guards)), in.Cluster()))
	if err != nil {
		return fmt.Errorf("sqlfence: check: %w", liteMissing(err))
	}
	return rules.Check(in, rows, func() []string { return clusters(tx.QueryContext(ctx, liteOthers)) })
}

func liteText(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

func liteMissing(err error) error {
	if strings.Contains(err.Error(), "no such table: leasecache_fence") {
		return rules.NoTable(err)
	}
	return err
}

func (*sqlite) order(ctx context.Context, tx Tx) ([][]string, error) { return orderIn(ctx, tx) }

func (*sqlite) dropStandbys(context.Context, error) {}

func (s *sqlite) identity(ctx context.Context) (string, error) { return identityIn(ctx, s.read) }

func (s *sqlite) installed(ctx context.Context, cluster string, shards uint32) error {
	rows, err := scan(s.db.QueryContext(ctx, liteAll, cluster))
	if err != nil {
		return liteMissing(err)
	}
	return usable(ctx, s.db, cluster, shards, rows, liteOthers)
}

func (s *sqlite) fence(ctx context.Context, cluster string, shard uint32, token int64, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	others, err := s.raise(ctx, cluster, int64(shard), int64(shard), token)
	if err == errNoRows {
		return rules.NoRow(cluster, shard, others)
	}
	return err
}

func (s *sqlite) retire(ctx context.Context, cluster string) error {
	ctx, cancel := context.WithTimeout(ctx, retireTimeout)
	defer cancel()
	others, err := s.raise(ctx, cluster, 0, math.MaxInt32, math.MaxInt64)
	if err == errNoRows {
		return rules.NoCluster(cluster, others)
	}
	return err
}

// raise raises the rows of some shards to at least token. With errNoRows it returns the clusters that have rows.
func (s *sqlite) raise(ctx context.Context, cluster string, from, to, token int64) (others []string, err error) {
	tx, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer tx.release()
	if err := tx.makeDurable(ctx); err != nil {
		return nil, err
	}
	if err := tx.begin(ctx); err != nil {
		return nil, err
	}
	if _, err := tx.conn.ExecContext(ctx, liteLower, cluster, from, to, token); err != nil {
		return nil, liteMissing(err)
	}
	res, err := tx.conn.ExecContext(ctx, liteRaise, cluster, from, to)
	if err != nil {
		return nil, err
	}
	if n, err := res.RowsAffected(); err != nil {
		return nil, err
	} else if n == 0 {
		return clusters(tx.conn.QueryContext(ctx, liteOthers)), errNoRows
	}
	return nil, tx.commit(ctx, s.o.CommitTimeout)
}

// makeDurable makes the next commit survive a loss of power, whatever the application has set for its own. This
// cannot be set inside a transaction. If the journal is deleted to commit, as it is without WAL mode, only EXTRA
// waits until it is gone from the disk; a journal that comes back undoes the commit.
func (t *connTx) makeDurable(ctx context.Context) error {
	var journal string
	if err := t.conn.QueryRowContext(ctx, "PRAGMA journal_mode").Scan(&journal); err != nil {
		return err
	}
	if journal == "off" || journal == "memory" {
		return fmt.Errorf("journal_mode is %s, so a crash can leave half a transaction in the file; run PRAGMA journal_mode = WAL", journal)
	}
	var sync int
	if err := t.conn.QueryRowContext(ctx, "PRAGMA synchronous").Scan(&sync); err != nil {
		return err
	}
	t.restore = "PRAGMA synchronous = " + strconv.Itoa(sync)
	_, err := t.conn.ExecContext(ctx, "PRAGMA synchronous = EXTRA")
	return err
}

func (s *sqlite) read(ctx context.Context, fn func(Conn) error) error {
	conn, err := s.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	tx, err := conn.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	if err != nil {
		// A transaction may have been left open on the connection. Then every later use would fail too, so
		// the connection is closed.
		_ = conn.Raw(func(any) error { return driver.ErrBadConn })
		return err
	}
	defer func() { _ = tx.Rollback() }()
	return fn(tx)
}

func (s *sqlite) readOne(ctx context.Context, fn func(Conn) error) error { return s.read(ctx, fn) }

// checkMigration has nothing to check, because a snapshot of SQLite includes the schema.
func (*sqlite) checkMigration(_ context.Context, _ Conn, _ rules.Attempt, result error) error {
	return result
}

// connect waits for the turn and takes a connection.
func (s *sqlite) connect(ctx context.Context) (*connTx, error) {
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	conn, err := s.db.Conn(ctx)
	if err != nil {
		<-s.turn
		return nil, err
	}
	tx := newConnTx(conn, s)
	tx.turn = s.turn
	return tx, nil
}

func (s *sqlite) begin(ctx context.Context) (*connTx, error) {
	tx, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	if err := tx.begin(ctx); err != nil {
		tx.release()
		return nil, err
	}
	return tx, nil
}

// begin retries while another process is writing, until ctx ends.
func (t *connTx) begin(ctx context.Context) error {
	for pause := time.Millisecond; ; pause = min(2*pause, 20*time.Millisecond) {
		_, err := t.conn.ExecContext(ctx, "BEGIN IMMEDIATE")
		if err == nil {
			t.open = true
			return nil
		}
		if liteCode(err) != liteBusy {
			t.discard = true // the transaction may have begun
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// keepsOpen: a constraint may say ON CONFLICT ROLLBACK, and an interrupted write, a full disk and others roll back, too.
func (s *sqlite) keepsOpen(error) bool { return false }

func (s *sqlite) failsLate(string) bool { return false }

func (s *sqlite) nests() bool { return true }

func (s *sqlite) isOpen(ctx context.Context, tx ExecQuerier) error {
	_, err := tx.ExecContext(ctx, "BEGIN")
	switch {
	case err == nil:
		return errEnded
	case strings.Contains(err.Error(), "within a transaction"):
		return nil
	default:
		return err
	}
}

func (s *sqlite) conflict(err error, _ bool) bool { return liteCode(err) == liteBusy }
