package sqlcache_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

const typedSchema = `
CREATE TYPE mood AS ENUM ('calm', 'wild');
CREATE TABLE thing (id int PRIMARY KEY, n int CHECK (n < 90), small smallint, big bigint, f4 real, f8 float8, price numeric(9, 2), flag bool, word text,
	code varchar(5), pad char(3), raw bytea, uid uuid, doc json, docb jsonb, day date, clock time, zoned timetz, naive timestamp, at timestamptz, span interval,
	list int[], words text[], addr inet, mood mood, range int4range, cash money, bits varbit);
INSERT INTO thing (id, n) VALUES (0, 0);
INSERT INTO thing VALUES (1, 1, -1, 9007199254740993, 0.1, 'NaN', 12.5, true, 'é', 'a', 'b', '\x00ff', md5('')::uuid, '{"a": 1}', 'null', '2020-02-29', '24:00',
		'01:02:03+05:30', '0044-03-15 12:00 BC', '2020-07-01 12:00:00.123456Z', '1 mon 2 s', '{1,NULL}', '{"a b"}', '::1', 'wild', '[1,3)', 1.5, '101'),
	(2, 2, 0, 0, '-0', '-Infinity', 'NaN', false, '', '', '', '', NULL, '[]', '""', 'infinity', '00:00', '00:00+00', '-infinity', '1800-01-01Z', '0', '{}', '{}',
		NULL, 'calm', 'empty', 0, '');
CREATE SCHEMA v2; CREATE TABLE v2.thing AS SELECT * FROM thing WHERE id = 1; ALTER TABLE v2.thing ADD PRIMARY KEY (id);
CREATE VIEW total AS SELECT sum(n) FROM thing;
CREATE FUNCTION bump(int) RETURNS int LANGUAGE sql AS 'UPDATE thing SET n = (n + 1) % 4 WHERE id = $1 RETURNING n'`

// In these statements, $1 is an id, and # is a random number.
var (
	programReads = []string{
		"SELECT * FROM thing WHERE id = $1", "SELECT * FROM thing WHERE id = $1", "SELECT a.n, b.n, b.at FROM thing a JOIN thing b ON b.id = a.n % 4 WHERE a.id = $1;",
		"SELECT at::text, span::text, f4::text FROM thing WHERE id = $1 /* request # */", "TABLE total", "SELECT FROM thing WHERE id = $1",
		"SELECT 6 / (i - n % 4) FROM thing, generate_series(1, 2) i WHERE id = $1", "SELECT id, n FROM thing ORDER BY n DESC, id", "SELECT absent FROM thing",
	}
	programWrites = []string{
		"UPDATE thing SET n = # WHERE id = $1", "UPDATE thing SET n = # WHERE id = $1 RETURNING n, at", "INSERT INTO thing (id, n) VALUES ($1, #)",
		"DELETE FROM thing WHERE id = 3", "SELECT bump($1)",
	}
	programSettings = []string{"SET TimeZone = 'Asia/Kolkata'", "SET search_path = v2, public", "SELECT set_config('IntervalStyle', 'iso_8601', false)", "SET absent = 1"}
)

// outcome returns all that a program can see of a statement. The ways are Query, a prepared Query, and Exec.
func outcome(ctx context.Context, on sqlcache.Conn, way int, statement string, args []any) string {
	query := func(ctx context.Context, args ...any) (*sql.Rows, error) {
		return on.QueryContext(ctx, statement, args...)
	}
	switch way {
	case 1:
		prepared, err := on.PrepareContext(ctx, statement)
		if err != nil {
			return fmt.Sprintf("Prepare: %T %[1]v", err)
		}
		defer prepared.Close()
		query = prepared.QueryContext
	case 2:
		result, err := on.ExecContext(ctx, statement, args...)
		if err != nil {
			return fmt.Sprintf("Exec: %T %v", unprepared(err), err)
		}
		return fmt.Sprint(result.RowsAffected())
	}
	rows, err := query(ctx, args...)
	if err != nil {
		return fmt.Sprintf("Query: %T %v", unprepared(err), err)
	}
	var out strings.Builder
	types, _ := rows.ColumnTypes()
	values, into := make([]any, len(types)), make([]any, len(types))
	for i, c := range types {
		into[i] = &values[i]
		fmt.Fprintln(&out, c.Name(), c.DatabaseTypeName(), c.ScanType(), fmt.Sprint(c.Length()), fmt.Sprint(c.DecimalSize()), fmt.Sprint(c.Nullable()))
	}
	for rows.Next() {
		err := rows.Scan(into...)
		fmt.Fprintf(&out, "%v %#v %[2]v\n", err, values)
	}
	return out.String() + fmt.Sprintf("%T %[1]v %v", rows.Err(), rows.Close())
}

// unprepared removes the wrapper that a new pgx adds only on connections which have not prepared the statement yet, with a bare pool too.
func unprepared(err error) error {
	if fmt.Sprintf("%T", err) == "*pgconn.PrepareError" { // our lowest pgx lacks the type
		return errors.Unwrap(err)
	}
	return err
}

// twins run one random program on a connector, and with the bare driver on a copy of the database.
type twins struct {
	*instance
	bare *sql.DB
	rng  *rand.Rand
}

// both are a connector's handle and that of the bare driver.
type both [2]sqlcache.Conn

func (p twins) run(on both, ways int, statements ...string) {
	p.t.Helper()
	statement := strings.ReplaceAll(statements[p.rng.IntN(len(statements))], "#", fmt.Sprint(p.rng.IntN(100)))
	way, args := p.rng.IntN(ways), argumentsOf(statement, p.rng.IntN(4))
	// Which of two errors pgx returns depends on what it has prepared, so only statements outside of transactions get bad arguments.
	if args != nil && on == p.pools() && p.rng.IntN(10) == 0 {
		args[0] = []any{nil, "1", "x", sql.NullInt64{Int64: 2, Valid: true}, int64(1) << 40}[p.rng.IntN(5)]
	}
	want := outcome(p.t.Context(), on[1], way, statement, args) // first, so that the follower gets no time between a write and the next read
	require.Equal(p.t, want, outcome(p.t.Context(), on[0], way, statement, args), "%s with %v, in the way %d", statement, args, way)
}

func (p twins) read(on both) {
	p.t.Helper()
	for range 8 {
		p.run(on, 2, programReads...)
	}
}

func (p twins) pools() both { return both{p.DB, p.bare} }

// step lets other read meanwhile, unless it is the same instance.
func (p twins) step(other twins) {
	ctx := p.t.Context()
	var conns [2]*sql.Conn
	for i, db := range []*sql.DB{p.DB, p.bare} {
		conn, err := db.Conn(ctx)
		require.NoError(p.t, err)
		defer conn.Close()
		conns[i] = conn
	}
	on := both{conns[0], conns[1]}
	work := func(on both) {
		for range 2 {
			p.run(on, 3, slices.Concat(programWrites, programSettings)...)
			p.read(on)
		}
		if other.DB != p.DB {
			other.read(other.pools())
		}
	}
	switch kind := p.rng.IntN(16); kind {
	case 0, 1:
		p.run(on, 3, "BEGIN", "START TRANSACTION ISOLATION LEVEL REPEATABLE READ")
		work(on)
		p.run(on, 3, "COMMIT", "ROLLBACK")
	case 2, 3:
		cached, err := conns[0].BeginTx(ctx, nil)
		bare, bareErr := conns[1].BeginTx(ctx, nil)
		require.NoError(p.t, errors.Join(err, bareErr))
		work(both{cached, bare})
		end := []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback}[kind-2]
		require.Equal(p.t, end(bare), end(cached))
	case 4:
		work(on)
	case 5:
		for _, conn := range conns {
			short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
			_, err := textOf(short, conn, "SELECT count(*) FROM thing, generate_series(1, 3000) a, generate_series(1, 3000) b")
			cancel()
			require.Error(p.t, err)
			_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // whether the driver gives it up depends on timing
		}
		return
	default:
		p.run(on, 3, programWrites...)
	}
	p.read(on)
	p.run(on, 3, "RESET ALL")
}

func TestConnectorBesideTheBareDriver(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]*database.Kind{"pgx": database.Postgres, "postgres": database.Postgres18} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, rng := followed.New(t, kind, typedSchema, "TimeZone=Europe/Berlin"), rand.New(rand.NewPCG(*seed, 2))
			w.Exec("CREATE DATABASE twin TEMPLATE postgres") // with the same oids, by which pgx names some types
			start := func(writeWait time.Duration) twins {
				bare := w.Open(name, w.Server.DSN("twin"))
				bare.SetMaxOpenConns(1)
				return twins{newInstance(t, w, innerOf(t, name, w.Server.DSN("postgres")), writeWait), bare, rng}
			}
			w.Start("--bound=1m")
			a, b, alone := start(time.Minute), start(time.Minute), start(50*time.Millisecond)
			warm := func(p twins) {
				for began, hits := time.Now(), p.c.Stats().Hits; p.c.Stats().Hits < hits+100; p.read(p.pools()) {
					require.Less(t, time.Since(began), 2*time.Minute, "too few hits")
				}
			}
			for range 2 {
				warm(a)
				warm(b)
				for range *steps / 2 {
					a.step(b)
					b.read(b.pools())
					a, b = b, a
				}
				a.run(a.pools(), 3, "CREATE OR REPLACE VIEW total AS SELECT sum(n + #) FROM thing")
			}
			for _, fault := range []func() func(){w.PauseFollower, func() func() { require.NoError(t, w.Node.Kill()); return func() {} }} {
				warm(alone)
				end := fault()
				for range *steps / 8 {
					alone.step(alone)
				}
				end()
			}
		})
	}
}
