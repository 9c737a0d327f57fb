package sqlcache_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// Patterns of ordinary programs, which must work as with the bare driver.

// sibling returns another pool on the same client.
func (p *instance) sibling(inner driver.Connector, o sqlcache.Options) *instance {
	db := sql.OpenDB(sqlcache.Connector(p.c, inner, o))
	p.t.Cleanup(func() { require.NoError(p.t, db.Close()) })
	return &instance{db, p.t, p.c}
}

// patient is for a connector that must hit while the follower is paused. If the catalog's functions take longer than
// WriteWait to read, its statements count as writes, whose barriers could not pass.
var patient = sqlcache.Options{WriteWait: time.Minute}

const lockingSchema = `CREATE FUNCTION hold() RETURNS void STABLE LANGUAGE sql AS 'SELECT pg_advisory_xact_lock(1)';
	CREATE VIEW held AS SELECT id FROM book WHERE id = 2 FOR UPDATE`

var exclusiveLocks = []string{
	"SELECT pg_advisory_xact_lock(1)", "SELECT id FROM book WHERE id = 2 FOR UPDATE", "LOCK book IN EXCLUSIVE MODE", "SELECT hold()", "TABLE held",
	"DECLARE c CURSOR FOR SELECT FROM book WHERE id = 2 FOR UPDATE; FETCH c",
}

// Q24: 1 A commits, and frees a lock. 2 B gets the lock. 3 B reads through a pool, before the follower has got there.
func TestSchedule_Q24_ALockShowsEarlierWrites(t *testing.T) {
	w := smallWorld(t)
	w.Exec(lockingSchema)
	inner := innerOf(t, "postgres", w.Start("--bound=1m").Server.DSN("postgres"))
	locker := newInstance(t, w, inner, time.Minute)
	reader := locker.sibling(inner, patient)
	holder, err := w.Admin.Begin()
	require.NoError(t, err)
	defer holder.Rollback()
	_, err = holder.Exec("SELECT pg_advisory_xact_lock(2)")
	require.NoError(t, err)
	want := "Ann"
	for i, lock := range append(exclusiveLocks, "SELECT pg_try_advisory_xact_lock(1)", "TABLE book FOR KEY SHARE") {
		reader.awaitHit(want, authorOfBook, 1)
		resume := w.PauseFollower()
		tx, err := locker.Begin()
		require.NoError(t, err)
		defer tx.Rollback()
		for _, poll := range []string{"SELECT FROM book WHERE id < 0 FOR UPDATE SKIP LOCKED", "SELECT pg_try_advisory_lock(2)"} {
			_, err = textOf(t.Context(), tx, poll)
			require.NoError(t, err)
			require.True(t, reader.isHit(t.Context(), want, authorOfBook, 1), poll)
		}
		want += "!"
		w.Exec("UPDATE author SET name = '" + want + "'")
		outcome(t.Context(), tx, i%2*2, lock, nil)
		require.False(t, reader.isHit(t.Context(), want, authorOfBook, 1), lock)
		resume()
		require.NoError(t, tx.Commit(), lock)
	}
}

// Programs on connectors and on the bare driver add to a counter under a lock, and read it through their pools.
func TestConcurrentProgramsBesideTheBareDriver(t *testing.T) {
	w := smallWorld(t)
	w.Exec(lockingSchema + "; UPDATE author SET name = 0")
	dsn := w.Start().Server.DSN("postgres")
	cached := []*instance{newInstance(t, w, innerOf(t, "pgx", dsn), time.Minute), newInstance(t, w, innerOf(t, "postgres", dsn), time.Minute)}
	add := func(db *sql.DB, lock string) error {
		tx, err := db.Begin()
		if err != nil {
			return err
		}
		var n int
		_, locked := tx.Exec(lock)
		read := db.QueryRow(authorOfBook, 1).Scan(&n)
		_, err = tx.Exec("UPDATE author SET name = $1", fmt.Sprint(n+1))
		return errors.Join(locked, read, err, tx.Commit())
	}
	total := 0
	for step := range *steps {
		var programs sync.WaitGroup
		for _, p := range cached {
			p.SetMaxOpenConns(2)
			p.awaitHit(fmt.Sprint(total), authorOfBook, 1)
		}
		for _, db := range []*sql.DB{cached[0].DB, cached[1].DB, w.Admin} {
			programs.Go(func() { assert.NoError(t, add(db, exclusiveLocks[step%len(exclusiveLocks)])) })
			total++
		}
		programs.Wait()
		cached[0].exec("DELETE FROM book WHERE id < 0") // its barrier also covers the bare driver's write
	}
	cached[0].awaitHit(fmt.Sprint(total), authorOfBook, 1)
}

// movable is an address that can be moved to another server.
type movable struct{ to atomic.Value }

func (m *movable) Driver() driver.Driver { return m.to.Load().(driver.Connector).Driver() }

func (m *movable) Connect(ctx context.Context) (driver.Conn, error) {
	return m.to.Load().(driver.Connector).Connect(ctx)
}

// Q25: 1 After a failover, W writes to the new primary. 2 Its barrier goes through the old one, which the follower still follows.
func TestSchedule_Q25_Failover(t *testing.T) {
	w, address := smallWorld(t).Start("--bound=1m"), new(movable)
	address.to.Store(innerOf(t, "pgx", w.Server.DSN("postgres")))
	p := newInstance(t, w, address, time.Second)
	p.exec("UPDATE author SET name = 'Amy'")
	p.awaitHit("Amy", authorOfBook, 1)
	promoted, err := w.Server.Clone()
	require.NoError(t, err)
	defer promoted.Stop()
	defer p.Close()
	address.to.Store(innerOf(t, "pgx", promoted.DSN("postgres")))
	p.SetMaxIdleConns(0)
	p.exec("UPDATE author SET name = 'Ada'")
	require.False(t, p.isHit(t.Context(), "Ada", authorOfBook, 1))
}

func TestBarriersWithoutAConnectionOfTheirOwn(t *testing.T) {
	w := smallWorld(t)
	w.Exec("CREATE ROLE app LOGIN; GRANT ALL ON author, book TO app")
	dsn := strings.Replace(w.Start().Server.DSN("postgres"), "postgres@", "app@", 1)
	pool, err := pgxpool.New(t.Context(), dsn+"&pool_max_conns=1")
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	pooled, limited := newInstance(t, w, stdlib.GetPoolConnector(pool), 3*time.Second), newInstance(t, w, innerOf(t, "postgres", dsn), 3*time.Second)
	pooled.SetMaxIdleConns(0)
	require.NoError(t, pooled.Ping())
	limited.awaitHit("Ann", authorOfBook, 1)
	w.Exec("ALTER ROLE app NOLOGIN")
	// A slow start has needed a barrier already.
	w.Exec("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'app' AND query LIKE '%emit_message%'")
	for _, p := range []*instance{pooled, limited} {
		p.exec("UPDATE author SET name = 'Amy'")
		require.Zero(t, p.c.Stats().Warnings["late write"])
	}
	limited.exec("SELECT pg_advisory_lock(1); UPDATE author SET name = 'Ada'")
	require.Positive(t, limited.c.Stats().Warnings["late write"], "a connection with a lock is not lent")
	require.False(t, limited.isHit(t.Context(), "Ada", authorOfBook, 1))
}

func TestOverAPgxPoolOnlySlowQueriesAreCached(t *testing.T) {
	w := smallWorld(t).Start()
	pool, err := pgxpool.New(t.Context(), w.Server.DSN("postgres"))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	p := newInstance(t, w, stdlib.GetPoolConnector(pool), time.Minute)
	p.SetMaxIdleConns(0)
	alwaysCache(p.c, false)
	hitShare := func(reads int, want, statement string) float64 {
		p.awaitHit(want, statement, 1)
		before := p.c.Stats().Hits
		for range reads {
			p.isHit(t.Context(), want, statement, 1)
		}
		share := float64(p.c.Stats().Hits-before) / float64(reads)
		t.Log(statement, share)
		return share
	}
	const lookup = "SELECT name FROM author WHERE id = $1"
	// The slower its first runs were, the later it is measured again.
	for began := time.Now(); hitShare(1000, "Ann", lookup) >= 0.5; {
		require.Less(t, time.Since(began), time.Minute, "the lookup stays cached")
	}
	require.Greater(t, hitShare(100, "Ann", "SELECT max(name) FROM author, generate_series(1, 500000) WHERE id = $1"), 0.5)
}

type (
	wrapping    struct{ driver.Connector }
	wrappedConn struct{ *stdlib.Conn }
)

func (k wrapping) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := k.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return wrappedConn{conn.(*stdlib.Conn)}, nil
}

// Q26: 1 A fills a key. 2 B has an unknown wrapper, other settings of an extension, or has lost a right. 3 B gets the rows of A.
func TestSchedule_Q26_WrappersSettingsAndRights(t *testing.T) {
	w := smallWorld(t)
	w.Exec("CREATE ROLE app LOGIN SUPERUSER")
	dsn := strings.Replace(w.Start().Server.DSN("postgres"), "postgres@", "app@", 1)
	inner := wrapping{innerOf(t, "pgx", dsn)}
	p := newInstance(t, w, inner, time.Minute)
	declared := p.sibling(inner, sqlcache.Options{TransparentWrappers: true})
	declared.awaitHit("Ann", authorOfBook, 1)
	p.requireRefused("Ann", authorOfBook, 1)
	require.Positive(t, p.c.Stats().Warnings["wrapper"])

	loaded := newInstance(t, w, innerOf(t, "pgx", dsn+"&session_preload_libraries=postgres_fdw"), time.Minute)
	loaded.awaitHit("Ann", authorOfBook, 1)
	loaded.exec("SET postgres_fdw.application_name = other")
	require.False(t, loaded.isHit(t.Context(), "Ann", authorOfBook, 1))
	loaded.awaitHit("Ann", authorOfBook, 1)

	w.Exec("ALTER ROLE app NOSUPERUSER")
	require.Eventually(t, func() bool {
		_, err := textOf(t.Context(), declared, authorOfBook, 1)
		return err != nil
	}, time.Minute, 10*time.Millisecond)
}

// requireRefused reads until the connector has decided not to cache a statement.
func (p *instance) requireRefused(want, statement string, args ...any) {
	for began := time.Now(); ; time.Sleep(2 * time.Millisecond) {
		require.False(p.t, p.isHit(p.t.Context(), want, statement, args...))
		for _, kind := range p.c.Stats().Kinds {
			if kind.Misses["refused"] > 0 {
				return
			}
		}
		require.Less(p.t, time.Since(began), time.Minute)
	}
}

func TestNoStateSticks(t *testing.T) {
	w := smallWorld(t)
	w.Exec("ALTER TABLE book ADD UNIQUE (title) INITIALLY DEFERRED")
	w.Start()
	for _, name := range drivers {
		p := newInstance(t, w, innerOf(t, name, w.Server.DSN("postgres")), time.Minute)
		for _, odd := range []string{"CREATE OR REPLACE FUNCTION two() RETURNS int BEGIN ATOMIC SELECT 2; END", "SELECT '", "BEGIN; UPDATE book SET title = ''; COMMIT"} {
			_, _ = p.Exec(odd)
			p.awaitHit("Ann", authorOfBook, 1)
		}
		p.requireRefused("1", "SELECT * FROM generate_series(1, 1)")
	}
}

func TestACancellationDoesNotFailACommittedWrite(t *testing.T) {
	w := smallWorld(t).Start("--bound=1m")
	p := newInstance(t, w, innerOf(t, "pgx", w.Server.DSN("postgres")), time.Minute)
	p.awaitHit("Ann", authorOfBook, 1)
	defer w.PauseFollower()()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	rows, err := p.QueryContext(ctx, "UPDATE author SET name = 'Amy' WHERE id = 1 RETURNING id")
	require.NoError(t, err)
	require.True(t, rows.Next())
	require.Zero(t, p.c.Stats().Warnings["late write"], "the rows come before the wait")
	time.AfterFunc(time.Second, cancel)
	require.False(t, rows.Next())
	require.NoError(t, rows.Err())
	require.False(t, p.isHit(t.Context(), "Amy", authorOfBook, 1))
}

// With pgx, many of these destinations are scanned by the driver.
func TestConnectorScansAsTheDriverDoes(t *testing.T) {
	t.Parallel()
	w := followed.New(t, database.Postgres, typedSchema).Start()
	p := newInstance(t, w, innerOf(t, "pgx", w.Server.DSN("postgres")), time.Minute)
	destinations := []any{"", int64(0), 0.0, []byte{}, []*int64{}, []string{}, map[string]any{}, struct{ A int }{}, [16]byte{}, time.Time{}, netip.Addr{},
		pgtype.Range[int32]{}, pgtype.PreallocBytes{}, sql.NullString{}, new([]*int32)}
	// For a NULL of a type that does not suit the destination, pgx tries its types in random order. So even the bare driver's result varies.
	takesNull := func(column string, d any) bool {
		switch d.(type) {
		case struct{ A int }, netip.Addr, pgtype.Range[int32]:
			return column == "addr" && d == netip.Addr{} || column == "range" && d == pgtype.Range[int32]{}
		}
		return true
	}
	types := pgtype.NewMap()
	scans := func(db *sql.DB, statement string) (all []any) {
		rows, err := db.Query(statement)
		require.NoError(t, err)
		defer rows.Close()
		names, _ := rows.Columns()
		for rows.Next() {
			for column, name := range names {
				for _, d := range destinations {
					into := slices.Repeat([]any{new(any)}, len(names))
					var value any
					into[column] = &value
					require.NoError(t, rows.Scan(into...))
					into[column] = reflect.New(reflect.TypeOf(d)).Interface()
					if value == nil && !takesNull(name, d) {
						continue
					}
					target := into[column]
					for way, destination := range []any{target, types.SQLScanner(target)} {
						if into[column] = destination; rows.Scan(into...) == nil {
							text, _ := json.Marshal(target) // empty for NaN
							all = append(all, fmt.Sprintf("%s into %T, way %d: %s", name, d, way, text))
						}
					}
				}
			}
		}
		return all
	}
	const read, write = "SELECT * FROM thing ORDER BY id", "UPDATE thing SET n = n WHERE id = 1 RETURNING *"
	require.Equal(t, scans(w.Admin, write), scans(p.DB, write))
	for want, began := scans(w.Admin, read), time.Now(); p.c.Stats().Hits == 0; {
		require.Equal(t, want, scans(p.DB, read))
		require.Less(t, time.Since(began), 5*time.Minute, "no hit") // on a busy machine, a pass takes half a minute
	}
}

func TestAnUpdateThroughTheConnectorPreparesItsCheck(t *testing.T) {
	w := smallWorld(t).Start()
	p := newInstance(t, w, innerOf(t, "pgx", w.Server.DSN("postgres")), time.Minute)
	fence := sqlfence.Postgres(p.DB, sqlfence.Options{})
	cluster, err := p.c.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, fence.Install(t.Context(), cluster.ID, cluster.Shards))
	rename := func(name string) error {
		return p.c.Update(t.Context(), []string{"author"}, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
			_, err := tx.ExecContext(ctx, "UPDATE author SET name = $1 WHERE id = 1", name)
			return err
		}), client.WithAttempts(1))
	}
	for _, name := range []string{"Bob", "Eve", "Ada"} {
		require.NoError(t, rename(name))
		p.awaitHit(name, authorOfBook, 1)
	}
	p.isHit(t.Context(), "3", "SELECT generic_plans + custom_plans FROM pg_prepared_statements WHERE statement LIKE '%FOR SHARE'")
	require.NoError(t, fence.Retire(t.Context(), cluster.ID))
	require.ErrorIs(t, rename("Ann"), client.ErrFenced)
}
