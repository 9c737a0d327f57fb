package pgxcache_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

const (
	schema = `CREATE TABLE author (id int PRIMARY KEY, name text); CREATE TABLE book (id int PRIMARY KEY, author_id int);
		INSERT INTO author VALUES (1, 'Ann'), (2, 'Bob'); INSERT INTO book VALUES (1, 1), (2, 2)`
	authorOf = "SELECT a.name FROM book b JOIN author a ON a.id = b.author_id WHERE b.id = "
)

type loader = func(ctx context.Context, q pgxcache.Conn, id int) (string, error)

func row(ctx context.Context, q pgxcache.Conn, sql string, args ...any) (name string, err error) {
	err = q.QueryRow(ctx, sql, args...).Scan(&name)
	return name, err
}

var cached = map[string]loader{
	"row": func(ctx context.Context, q pgxcache.Conn, id int) (string, error) {
		return row(ctx, q, authorOf+"$1", id)
	},
	"named": func(ctx context.Context, q pgxcache.Conn, id int) (string, error) {
		return row(ctx, q, authorOf+"@id", pgx.QueryExecModeExec, pgx.NamedArgs{"id": pgtype.Int4{Int32: int32(id), Valid: true}})
	},
	"rows": func(ctx context.Context, q pgxcache.Conn, id int) (string, error) {
		rows, _ := q.Query(ctx, authorOf+"ANY ($1)", []int{id})
		return pgx.CollectOneRow(rows, pgx.RowTo[string])
	},
	"unclosed": func(ctx context.Context, q pgxcache.Conn, id int) (name string, _ error) {
		rows, _ := q.Query(ctx, "SELECT 1")
		for rows.Next() { // at their end, they give the only connection back
		}
		if rows, _ = q.Query(ctx, authorOf+"$1", id); !rows.Next() {
			return "", pgx.ErrNoRows
		}
		return name, rows.Scan(&name)
	},
}

// program has a pool of one connection.
type program struct {
	t     *testing.T
	c     *client.Client
	pool  *pgxpool.Pool
	db    *pgxcache.DB
	log   process.Output
	loads int
}

func newProgram(t *testing.T, w *followed.World, dsn string) *program {
	pool, err := pgxpool.New(t.Context(), dsn+"&pool_max_conns=1")
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	p := &program{t: t, pool: pool}
	p.c = w.Client(client.Options{Logger: slog.New(slog.NewTextHandler(&p.log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
	p.db = pgxcache.New(p.c, pool, sqlcache.Options{})
	return p
}

func (p *program) cacheOf(kind string, load loader) *cache.Cache[int, string] {
	return cache.New(p.c, kind, pgxcache.Load(p.db, func(ctx context.Context, q pgxcache.Conn, id int) (string, error) {
		p.loads++
		return load(ctx, q, id)
	}))
}

// loadsOf reads an id twice after a Wait, and returns how often that has loaded it. A missing row is "".
func (p *program) loadsOf(from *cache.Cache[int, string], id int, want string) int {
	p.t.Helper()
	require.NoError(p.t, p.db.Wait(p.t.Context()))
	p.loads = 0
	for range 2 {
		got, err := from.Get(p.t.Context(), id)
		if want == "" {
			require.ErrorIs(p.t, err, cache.ErrNotFound)
		} else {
			require.NoError(p.t, err)
		}
		require.Equal(p.t, want, got)
	}
	require.Zero(p.t, p.pool.Stat().AcquiredConns())
	return p.loads
}

func TestLoad(t *testing.T) {
	t.Parallel()
	w := followed.New(t, database.Postgres, schema).Start()
	direct := w.Server.DSN("postgres")
	pools := map[string]string{"direct": direct, "simple": direct + "&default_query_exec_mode=simple_protocol"}
	if bouncer := database.PgBouncer(t, w.Server.Addr()); bouncer != nil {
		pools["pooled"] = strings.Replace(direct, w.Server.Addr(), bouncer.Addr, 1) + "&default_query_exec_mode=exec"
	}
	for pool, dsn := range pools {
		p := newProgram(t, w, dsn)
		for name, load := range cached {
			names := p.cacheOf(pool+name, load)
			for _, step := range []struct {
				write, want string
				loads       int
			}{
				{"DELETE FROM book WHERE id = 1; UPDATE author SET name = 'Ann'", "", 1},
				{"INSERT INTO book VALUES (1, 1)", "Ann", 1},
				{"UPDATE author SET name = 'Ben' WHERE id = 2; UPDATE book SET author_id = 2 WHERE id = 2", "Ann", 0},
				{"UPDATE author SET name = 'Amy' WHERE id = 1", "Amy", 1},
			} {
				w.Exec(step.write)
				require.Equal(t, step.loads, p.loadsOf(names, 1, step.want), "%s, %s, after %s: %s", pool, name, step.write, &p.log)
			}
		}
		require.Empty(t, p.log.String())
	}
}

func TestWhatIsNotCached(t *testing.T) {
	t.Parallel()
	w := followed.New(t, database.Postgres, schema).Start()
	p := newProgram(t, w, w.Server.DSN("postgres")+"&application_name=program")
	var kept pgxcache.Conn
	for warning, before := range map[string]func(context.Context, pgxcache.Conn){
		"Exec":         func(ctx context.Context, q pgxcache.Conn) { _, _ = q.Exec(ctx, "SELECT 1") },
		"SendBatch":    func(ctx context.Context, q pgxcache.Conn) { _ = q.SendBatch(ctx, &pgx.Batch{}).Close() },
		"function now": func(ctx context.Context, q pgxcache.Conn) { _, _ = row(ctx, q, "SELECT now()::text") },
		"Rewriter":     func(ctx context.Context, q pgxcache.Conn) { _, _ = row(ctx, q, "SELECT @a", pgx.StrictNamedArgs{}) },
		"":             func(ctx context.Context, q pgxcache.Conn) { _, _ = row(ctx, q, "SELECT 1 / (id - id) FROM author") },
	} {
		require.Equal(t, 2, p.loadsOf(p.cacheOf("not "+warning, func(ctx context.Context, q pgxcache.Conn, id int) (string, error) {
			kept = q
			before(ctx, q)
			return cached["row"](ctx, q, id)
		}), 1, "Ann"), warning)
		require.Contains(t, p.log.String(), warning)
	}
	_, err := cached["rows"](t.Context(), kept, 1)
	require.ErrorContains(t, err, "has returned")
	require.ErrorIs(t, pgxcache.New(p.c, nil, sqlcache.Options{}).Wait(t.Context()), client.ErrInvalid)

	names := p.cacheOf("name", cached["row"])
	w.Exec("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE application_name = 'program'")
	require.Equal(t, 1, p.loadsOf(names, 1, "Ann"), "after a lost connection")
}

// TestRowsAreAsThoseOfPgx also checks that open rows hold no lock.
func TestRowsAreAsThoseOfPgx(t *testing.T) {
	t.Parallel()
	w := followed.New(t, database.Postgres, schema+"; CREATE TYPE mood AS ENUM ('calm')").Start()
	p := newProgram(t, w, w.Server.DSN("postgres"))
	describe := func(ctx context.Context, q pgxcache.Conn, statement string) (text string, _ error) {
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
			rows, _ := q.Query(ctx, statement, mode)
			for rows.Next() {
				if _, err := w.Admin.Exec("BEGIN; SET LOCAL lock_timeout = '30s'; LOCK author; COMMIT"); err != nil {
					return "", err
				}
				values, err := pgx.RowToMap(rows)
				text += fmt.Sprintf("%#v %v %q %v\n", values, err, rows.RawValues(), rows.FieldDescriptions())
			}
			text += fmt.Sprintln(rows.CommandTag(), rows.Err(), q.QueryRow(ctx, statement, mode).Scan(new(int), new(int)))
		}
		return text, nil
	}
	for _, statement := range []string{
		"SELECT id, name FROM author", "SELECT id, id FROM author", "SELECT FROM author", "SELECT id, name FROM author WHERE id = 0",
		`SELECT NULL::int AS a, ''::bytea AS b, ARRAY[id] AS c, '{"n": 1}'::jsonb AS d, 'calm'::mood FROM author`, "SELECT id, 1 / (2 - id) FROM author",
	} {
		want, err := describe(t.Context(), p.pool, statement)
		require.NoError(t, err)
		got, err := cache.New(p.c, "rows", pgxcache.Load(p.db, describe)).Get(t.Context(), statement)
		require.NoError(t, err)
		require.Equal(t, want, got, statement)
	}
}
