package sqlcache_test

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

var drivers = []string{"pgx", "postgres"}

func innerOf(t testing.TB, name, dsn string, options ...stdlib.OptionOpenDB) driver.Connector {
	if name == "postgres" {
		inner, err := pq.NewConnector(dsn)
		require.NoError(t, err)
		return inner
	}
	config, err := pgx.ParseConfig(dsn)
	require.NoError(t, err)
	return stdlib.GetConnector(*config, options...)
}

// instance is a program with a connector, and a pool of one connection.
type instance struct {
	*sql.DB
	t testing.TB
	c *client.Client
}

func newInstance(t testing.TB, w *followed.World, inner driver.Connector, writeWait time.Duration) *instance {
	c := w.Client(client.Options{Strict: true, Logger: slog.New(slog.DiscardHandler)})
	alwaysCache(c, true)
	db := sql.OpenDB(sqlcache.Connector(c, inner, sqlcache.Options{WriteWait: writeWait}))
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return &instance{db, t, c}
}

func (p *instance) exec(statement string) {
	p.t.Helper()
	_, err := p.Exec(statement)
	require.NoError(p.t, err)
}

// isHit reads once, and requires the right result.
func (p *instance) isHit(ctx context.Context, want, statement string, args ...any) bool {
	p.t.Helper()
	before := p.c.Stats().Hits
	got, err := textOf(ctx, p.DB, statement, args...)
	require.NoError(p.t, err)
	require.Equal(p.t, want, got)
	return p.c.Stats().Hits > before
}

func (p *instance) awaitHit(want, statement string, args ...any) {
	p.t.Helper()
	for began := time.Now(); !p.isHit(p.t.Context(), want, statement, args...); time.Sleep(2 * time.Millisecond) {
		require.Less(p.t, time.Since(began), time.Minute, "it is never cached: %+v", p.c.Stats().Kinds)
	}
}

// Q20: 1 A writes in some way. 2 The follower has not got there. 3 A reads the old value.
func TestSchedule_Q20_EveryWriteIsRead(t *testing.T) {
	w := smallWorld(t)
	const write = "UPDATE author SET name = name || '!' WHERE id = 1"
	w.Exec("CREATE FUNCTION bump() RETURNS void LANGUAGE sql AS $$" + write + "$$; CREATE VIEW bumping AS SELECT bump()::text")
	w.Exec("CREATE FUNCTION seems_stable() RETURNS void STABLE LANGUAGE plpgsql AS 'BEGIN PERFORM bump(); END'")
	p := newInstance(t, w.Start("--bound=1m"), innerOf(t, "postgres", w.Server.DSN("postgres")), 100*time.Millisecond)
	query := func(statement string) func() {
		return func() { require.NoError(t, p.QueryRow(statement).Scan(new(any))) }
	}
	want := "Ann"
	for _, run := range []func(){
		func() { p.exec(write) },
		query(write + " RETURNING id"), query("WITH w AS (" + write + ") SELECT 1"), query("SELECT bump()"), query("TABLE bumping"),
		query("SELECT seems_stable()"),
		func() {
			p.SetMaxOpenConns(2)
			defer p.SetMaxOpenConns(1)
			open, err := p.Query(write + " RETURNING id")
			require.NoError(t, err)
			require.False(t, p.isHit(t.Context(), want, authorOfBook, 1))
			require.NoError(t, open.Close())
		},
		func() { p.exec("BEGIN"); p.exec(write); p.exec("END") },
		func() {
			tx, err := p.Begin()
			require.NoError(t, err)
			prepared, err := tx.Prepare(write)
			require.NoError(t, err)
			_, err = prepared.Exec()
			require.NoError(t, errors.Join(err, tx.Commit()))
		},
		func() {
			w.Exec(write)
			require.False(t, p.isHit(sqlcache.Fresh(t.Context()), want, authorOfBook, 1))
			_, err := p.Exec("INSERT INTO author VALUES (1)")
			require.Error(t, err)
		},
	} {
		p.awaitHit(want, authorOfBook, 1)
		resume := w.PauseFollower()
		want += "!"
		run()
		require.False(t, p.isHit(t.Context(), want, authorOfBook, 1))
		resume()
	}
	require.Positive(t, p.c.Stats().Warnings["late write"])
}

// Q23: 1 A fills a key. 2 B's session has other rows. 3 B gets those of A.
func TestSchedule_Q23_OtherSessions(t *testing.T) {
	w := smallWorld(t)
	w.Exec("CREATE SCHEMA v2; CREATE TABLE v2.author AS SELECT 1 AS id, 'Eve' AS name; CREATE ROLE v2 SUPERUSER")
	dsn := w.Start().Server.DSN("postgres")
	p := newInstance(t, w, innerOf(t, "pgx", dsn), time.Minute)
	for change, undo := range map[string]string{
		"SET search_path = v2, public": "RESET ALL", "SELECT set_config('search_path', 'v2, public', false)": "RESET search_path", "SET ROLE v2": "RESET ROLE",
		"CREATE TEMP TABLE author AS TABLE v2.author": "DISCARD TEMP", "BEGIN; UPDATE author SET name = 'Eve'": "ROLLBACK",
	} {
		p.awaitHit("Ann", authorOfBook, 1)
		conn, err := p.Conn(t.Context())
		require.NoError(t, err)
		_, err = conn.ExecContext(t.Context(), change)
		require.NoError(t, err)
		got, err := textOf(t.Context(), conn, authorOfBook, 1)
		require.NoError(t, err)
		require.Equal(t, "Eve", got, change)
		_, err = conn.ExecContext(t.Context(), undo)
		require.NoError(t, errors.Join(err, conn.Close()))
	}

	type tenant struct{}
	p = newInstance(t, w, innerOf(t, "pgx", dsn, stdlib.OptionResetSession(func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, fmt.Sprint("SET search_path = ", cmp.Or[any](ctx.Value(tenant{}), "DEFAULT")))
		return err
	})), time.Minute)
	p.awaitHit("Ann", authorOfBook, 1)
	require.False(t, p.isHit(context.WithValue(t.Context(), tenant{}, "v2, public"), "Eve", authorOfBook, 1))
}

func TestConnectorSendsLittle(t *testing.T) {
	w := smallWorld(t).Start()
	config, err := pgx.ParseConfig(w.Server.DSN("postgres"))
	require.NoError(t, err)
	var sent, large, barriers atomic.Int64
	config.Tracer = tracer{before: func(text string) {
		for word, count := range map[string]*atomic.Int64{"": &sent, "repeat(": &large, "emit_message": &barriers} {
			if strings.Contains(text, word) {
				count.Add(1)
			}
		}
	}}
	p := newInstance(t, w, stdlib.GetConnector(*config), time.Minute)
	const titles = "SELECT repeat(title, $1) FROM book WHERE id = 1 AND title <> 'secret'"
	p.awaitHit("Owls", titles, 1)
	sent.Store(0)
	for range 50 {
		require.True(t, p.isHit(t.Context(), "Owls", titles, 1))
	}
	require.Less(t, sent.Load(), int64(10), "only what runs in the background")
	large.Store(0)
	for range 2 {
		require.False(t, p.isHit(t.Context(), strings.Repeat("Owls", 200_000), titles, 200_000))
	}
	require.EqualValues(t, 2, large.Load(), "a large result is streamed, and runs once")
	p.exec("BEGIN; SELECT count(*), now(), random() FROM book; COMMIT")
	require.Zero(t, barriers.Load())

	kinds := p.c.Stats().Kinds
	require.Len(t, kinds, 1)
	for name, kind := range kinds {
		require.Regexp(t, "^[0-9a-f]{8}-book$", name)
		require.Equal(t, "select repeat (title, ?) from book where id = ? and title <> ?", kind.Statement)
		require.Equal(t, []uint64{51, 2}, []uint64{kind.Hits, kind.Misses[client.MissRefused]})
		require.Positive(t, kind.Saved+kind.Overhead)
	}

	conn, err := p.Conn(t.Context())
	require.NoError(t, err)
	require.NoError(t, conn.Raw(func(raw any) error { return sqlcache.Unwrap(raw).(*stdlib.Conn).Conn().Ping(t.Context()) }))
	require.NoError(t, conn.Close())
	typed := newProgram(t, w, p.DB, client.Options{})
	typed.awaitCached(typed.cacheOf(authorOfBook), 1, "Ann")
	require.ErrorIs(t, sql.OpenDB(sqlcache.Connector(nil, nil, sqlcache.Options{})).Ping(), client.ErrInvalid)
}

func TestAProgramReadsWhatItHasWrittenThroughUnwrap(t *testing.T) {
	w := smallWorld(t).Start()
	p := newInstance(t, w, innerOf(t, "pgx", w.Server.DSN("postgres")), time.Minute)
	const name = "SELECT name FROM author WHERE id = $1"
	for id := 100; id < 120; id++ {
		p.awaitHit("", name, id)
		conn, err := p.Conn(t.Context())
		require.NoError(t, err)
		require.NoError(t, conn.Raw(func(raw any) error {
			rows := pgx.CopyFromRows([][]any{{id, "Cy"}})
			_, err := sqlcache.Unwrap(raw).(*stdlib.Conn).Conn().CopyFrom(t.Context(), pgx.Identifier{"author"}, []string{"id", "name"}, rows)
			return err
		}))
		require.NoError(t, conn.Close())
		p.isHit(t.Context(), "Cy", name, id)
	}
}

func TestPoolsThatDecodeTimesDifferentlyShareNothing(t *testing.T) {
	w := smallWorld(t).Start()
	const noon = "SELECT '2030-01-01 12:00'::timestamp FROM author WHERE id = $1"
	for offset, want := range map[int]string{0: "2030-01-01T12:00:00Z", 9: "2030-01-01T12:00:00+09:00", -5: "2030-01-01T12:00:00-05:00"} {
		inZone := stdlib.OptionAfterConnect(func(_ context.Context, conn *pgx.Conn) error {
			if offset != 0 {
				codec := &pgtype.TimestampCodec{ScanLocation: time.FixedZone("", offset*60*60)}
				conn.TypeMap().RegisterType(&pgtype.Type{Name: "timestamp", OID: pgtype.TimestampOID, Codec: codec})
			}
			return nil
		})
		newInstance(t, w, innerOf(t, "pgx", w.Server.DSN("postgres"), inZone), time.Minute).awaitHit(want, noon, 1)
	}
}

func TestConnectorBehindPgBouncer(t *testing.T) {
	w := smallWorld(t).Start()
	bouncer := database.PgBouncer(t, w.Server.Addr())
	if bouncer == nil {
		t.SkipNow()
	}
	dsn := strings.Replace(w.Server.DSN("postgres"), w.Server.Addr(), bouncer.Addr, 1)
	for name, option := range map[string]string{"pgx": "&default_query_exec_mode=exec", "postgres": "&binary_parameters=yes"} {
		a, b := newInstance(t, w, innerOf(t, name, dsn+option), time.Minute), newInstance(t, w, innerOf(t, name, dsn+option), time.Minute)
		for _, want := range []string{"Amy", "Ada"} {
			a.exec("UPDATE author SET name = '" + want + "'")
			b.awaitHit(want, authorOfBook, 1)
		}
	}
}

// Q20: 1 A query that writes returns its first rows. 2 Its barrier passes. 3 It commits. 4 Its program gets an old hit.
func TestSchedule_Q20_BarrierFollowsTheLastRow(t *testing.T) {
	w := smallWorld(t)
	w.Exec(`CREATE FUNCTION write_later() RETURNS text LANGUAGE sql
		AS $$SELECT pg_advisory_xact_lock(1); UPDATE author SET name = 'Amy' WHERE id = 1 RETURNING name$$`)
	p := newInstance(t, w.Start("--bound=1m"), innerOf(t, "postgres", w.Server.DSN("postgres")), 100*time.Millisecond)
	p.SetMaxOpenConns(2)
	p.awaitHit("Ann", authorOfBook, 1)
	holder, err := w.Admin.Begin()
	require.NoError(t, err)
	defer holder.Rollback()
	_, err = holder.Exec("SELECT pg_advisory_xact_lock(1)")
	require.NoError(t, err)
	returned, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		rows, err := p.Query("SELECT CASE WHEN i < 4 THEN repeat('x', 20000) ELSE write_later() END FROM generate_series(1, 4) i")
		close(returned)
		if err == nil {
			err = rows.Close()
		}
		ended <- err
	}()
	select {
	case <-returned:
	case <-time.After(5 * time.Second): // the connector reads ahead
	}
	p.awaitHit("Ann", authorOfBook, 1)
	defer w.PauseFollower()()
	require.NoError(t, holder.Rollback())
	require.NoError(t, <-ended)
	require.False(t, p.isHit(t.Context(), "Amy", authorOfBook, 1))
}
