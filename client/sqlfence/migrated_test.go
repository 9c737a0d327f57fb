package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

const (
	countItems  = "SELECT count(*) FROM item WHERE id > $1"
	createItems = "CREATE TABLE item AS SELECT generate_series(1, 10) AS id"
)

// pgMigrations leave ten rows in item at every moment.
var pgMigrations = map[string]struct{ setup, change string }{
	"rewrite":          {createItems, "ALTER TABLE item ALTER id TYPE bigint"},
	"volatile default": {createItems, "ALTER TABLE item ADD r float DEFAULT random()"},
	"reload":           {createItems, "TRUNCATE item; INSERT INTO item SELECT generate_series(1, 10)"},
	"drop and create":  {createItems, "DROP TABLE item; " + createItems},
	"swapped tables": {
		createItems + "; CREATE TABLE next (id int)",
		"INSERT INTO next TABLE item; ALTER TABLE item RENAME TO former; ALTER TABLE next RENAME TO item",
	},
	"replaced view": {
		createItems + "; ALTER TABLE item RENAME TO former; CREATE TABLE next (id int); CREATE VIEW item AS TABLE former",
		"INSERT INTO next TABLE former; CREATE OR REPLACE VIEW item AS TABLE next",
	},
	"swapped partitions": {
		`CREATE TABLE item (id int) PARTITION BY LIST (id); CREATE TABLE former PARTITION OF item DEFAULT;
		INSERT INTO item SELECT generate_series(1, 10); CREATE TABLE next (id int)`,
		"INSERT INTO next TABLE item; ALTER TABLE item DETACH PARTITION former; ALTER TABLE item ATTACH PARTITION next DEFAULT",
	},
	"removed partition": {
		`CREATE TABLE item (id int) PARTITION BY RANGE (id); CREATE TABLE former PARTITION OF item FOR VALUES FROM (0) TO (99);
		CREATE TABLE rest PARTITION OF item DEFAULT; INSERT INTO item SELECT generate_series(1, 10)`,
		"ALTER TABLE item DETACH PARTITION former; INSERT INTO item TABLE former; DROP TABLE former",
	},
	"disinherited child": {
		"CREATE TABLE item (id int); CREATE TABLE former () INHERITS (item); INSERT INTO former SELECT generate_series(1, 10)",
		"ALTER TABLE former NO INHERIT item; INSERT INTO item TABLE former; DELETE FROM former",
	},
	"swapped columns": {
		createItems + "; ALTER TABLE item ADD wide bigint",
		"UPDATE item SET wide = id; ALTER TABLE item DROP id; ALTER TABLE item RENAME wide TO id",
	},
	"swapped schemas": {
		createItems + "; CREATE SCHEMA next; CREATE TABLE next.item (id int)",
		"LOCK item; INSERT INTO next.item TABLE item; ALTER SCHEMA public RENAME TO former; ALTER SCHEMA next RENAME TO public",
	},
}

type loader = func(context.Context, int) (int64, error)

// pgLoaders returns each kind of loader for a statement with one number.
func pgLoaders(t *testing.T, dsn, statement string) map[string]loader {
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	native := pgxfence.New(pool, sqlfence.Options{})
	all := map[string]loader{
		"pgxfence.Query": pgxfence.Query[int](native, statement, pgx.RowTo[int64]),
		"pgxfence.Load": pgxfence.Load(native, func(ctx context.Context, tx pgx.Tx, id int) (n int64, err error) {
			defer func() { _ = tx.Rollback(ctx) }() // a habit that must not end the snapshot before its check
			err = tx.QueryRow(ctx, statement, id).Scan(&n)
			return n, err
		}),
	}
	for _, driver := range []string{"pgx", "postgres"} {
		fence := sqlfence.Postgres(open(t, driver, dsn), sqlfence.Options{})
		all[driver+" Query"] = sqlfence.Query[int](fence, statement, sqlfence.RowTo[int64])
		all[driver+" Load"] = loadAfter(fence, statement, func(sqlfence.Conn) {})
	}
	return all
}

func loadAfter(fence *sqlfence.Fence, statement string, first func(sqlfence.Conn)) loader {
	return sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int) (n int64, err error) {
		first(tx)
		err = tx.QueryRowContext(ctx, statement, id).Scan(&n)
		return n, err
	})
}

// expectTen starts all loaders. The function waits for them.
func expectTen(t *testing.T, loaders map[string]loader) (wait func()) {
	var all sync.WaitGroup
	for name, load := range loaders {
		all.Go(func() {
			n, err := load(ctx(t), 0)
			assert.NoError(t, err, name)
			assert.EqualValues(t, 10, n, name)
		})
	}
	return all.Wait
}

func awaitNumber(t *testing.T, db *sql.DB, query string, want int) {
	for began := time.Now(); number(t, db, query) != int64(want); time.Sleep(5 * time.Millisecond) {
		require.Less(t, time.Since(began), time.Minute, query)
	}
}

// A21: 1 a migration locks a table. 2 a loader takes its snapshot, and waits. 3 the migration commits. 4 the loader finds no rows.
func TestSchedule_A21_ALoadWaitsForAMigration(t *testing.T) {
	t.Parallel()
	const inflate = `CREATE SCHEMA filler; DO $$ BEGIN FOR i IN 1..20 LOOP
		EXECUTE format('CREATE TABLE filler.t%s (%s)', i, (SELECT string_agg('c' || n || ' int', ',') FROM generate_series(1, 1000) n));
		END LOOP; END $$`
	for catalogue, setup := range map[string]string{"small": "SELECT", "large": inflate} {
		dsn, ok := database.Postgres.DSN(t)
		if !ok {
			return
		}
		db := open(t, "pgx", dsn)
		run(t, db, setup)
		require.Equal(t, catalogue == "large", number(t, db, "SELECT pg_relation_size('pg_attribute')") > 2<<20)
		for _, plan := range []string{"custom", "generic"} {
			for name, m := range pgMigrations {
				t.Run(catalogue+" catalogue, "+plan+" plan, "+name, func(t *testing.T) {
					run(t, db, "DROP SCHEMA IF EXISTS public, former CASCADE; CREATE SCHEMA public", m.setup)
					loaders := pgLoaders(t, dsn+"&plan_cache_mode=force_"+plan+"_plan", countItems)
					loadDuring(t, db, m.change, loaders)
				})
			}
		}
	}
}

// loadDuring commits a migration when all loaders wait for it.
func loadDuring(t *testing.T, db *sql.DB, change string, loaders map[string]loader) {
	for range 4 { // until the sessions need no catalogue
		expectTen(t, loaders)()
	}
	migration, err := db.BeginTx(ctx(t), nil)
	require.NoError(t, err)
	_, err = migration.Exec(change)
	require.NoError(t, err)
	defer expectTen(t, loaders)()
	const waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'relation' AND datname = current_database()"
	awaitNumber(t, db, waiting, len(loaders))
	require.NoError(t, migration.Commit())
}

func TestAWidenedColumnFailsNoLoad(t *testing.T) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		return
	}
	db := open(t, "pgx", dsn)
	run(t, db, createItems)
	loaders := pgLoaders(t, dsn, "SELECT max(id) FROM item WHERE id > $1")
	expectTen(t, loaders)()
	run(t, db, pgMigrations["rewrite"].change)
	expectTen(t, loaders)()
}

func TestAWidenedIDFailsNoQuery(t *testing.T) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		return
	}
	db := open(t, "pgx", dsn)
	run(t, db, createItems)
	load := pgLoaders(t, dsn, "SELECT count(*) FROM item WHERE id < $1")["pgxfence.Query"]
	_, err := load(ctx(t), 1)
	require.NoError(t, err)
	_, err = load(ctx(t), 1<<40)
	require.ErrorContains(t, err, "int4")
	run(t, db, pgMigrations["rewrite"].change)
	n, err := load(ctx(t), 1<<40)
	require.NoError(t, err)
	require.EqualValues(t, 10, n)
}

func TestMigrationsBetweenTwoStatements(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		run(t, s.db, createItems)
		runs := func(during string, times int) (n int) {
			expectTen(t, map[string]loader{during: loadAfter(&s.Fence, countItems, func(tx sqlfence.Conn) {
				assert.NoError(t, exec(t, tx, "SELECT 1"))
				n++
				if n <= times {
					run(t, s.db, during)
				}
			})})()
			return n
		}
		require.Equal(t, 4, runs(pgMigrations["reload"].change, 3))
		require.LessOrEqual(t, runs("TRUNCATE value", 1000), 2, "DDL on another table causes one repetition at most")
		require.Equal(t, 1, runs("BEGIN; TRUNCATE item; ROLLBACK", 1000))
		require.Equal(t, 1, runs("VACUUM ANALYZE item", 1000))

		read := func(during string) error {
			return s.Read(ctx(t), func(tx sqlfence.Tx) error {
				require.NoError(t, exec(t, tx, "SELECT 1"))
				run(t, s.db, during)
				return exec(t, tx, "TABLE item")
			})
		}
		require.NoError(t, read("TRUNCATE value"))
		require.ErrorContains(t, read("TRUNCATE item"), "a migration has changed a table")

		changes := []string{"SELECT", "TRUNCATE item"}
		_, err := clienttest.Start(t).Client(client.Options{}).Get(ctx(t), "k", func(context.Context, string) (client.Value, error) {
			last := changes[len(changes)-1]
			changes = changes[:len(changes)-1]
			return client.Value{}, read(last)
		})
		require.NoError(t, err, "the client repeats a loader that was written by hand")
	})
}

func TestHarmlessDDLRepeatsNoLoad(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		run(t, s.db, createItems, "CREATE MATERIALIZED VIEW total AS TABLE item", "CREATE UNIQUE INDEX ON total (id)")
		const statement = "SELECT count(*) FROM item JOIN total USING (id) WHERE id > $1"
		for _, change := range []string{
			"GRANT SELECT ON item TO PUBLIC", "GRANT SELECT (id) ON item TO PUBLIC", "GRANT CREATE ON SCHEMA public TO PUBLIC",
			"REFRESH MATERIALIZED VIEW CONCURRENTLY total", "ALTER TABLE item SET (fillfactor = 50)", "CREATE INDEX ON item (id)",
		} {
			runs := 0
			during := func(tx sqlfence.Tx) {
				runs++
				assert.NoError(t, exec(t, tx, "SET LOCAL enable_seqscan = off"))
				assert.NoError(t, exec(t, tx, "SELECT 1"))
				run(t, s.db, change)
			}
			expectTen(t, map[string]loader{change: loadAfter(&s.Fence, statement, func(tx sqlfence.Conn) { during(tx) })})()
			require.NoError(t, s.Read(ctx(t), func(tx sqlfence.Tx) error {
				during(tx)
				return exec(t, tx, "TABLE item UNION TABLE total")
			}), change)
			require.Equal(t, 2, runs, change)
		}
	})
}

// The check for migrations must cost little in the usual case, however many tables there are.
func TestAWarmSessionReadsNoCatalogue(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		run(t, s.db, createItems)
		s.db.SetMaxOpenConns(1)
		var searches int64
		load := sqlfence.Load(&s.Fence, func(ctx context.Context, tx sqlfence.Conn, id int) (n int64, err error) {
			const statement = "SELECT count(*), pg_stat_get_xact_blocks_fetched(1259) FROM item WHERE id > $1"
			err = tx.QueryRowContext(ctx, statement, id).Scan(&n, &searches)
			return n, err
		})
		for began, inARow := time.Now(), 0; inARow < 20; inARow++ {
			require.Less(t, time.Since(began), time.Minute)
			expectTen(t, map[string]loader{"load": load})()
			if searches > 0 {
				inARow = 0
			}
		}
	})
}

// A session that knows both tables finds the new one without a search in pg_class.
func TestSchedule_A21_AWarmSessionMeetsSwappedSchemas(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		run(t, s.db, createItems, "CREATE SCHEMA next", "CREATE TABLE next.item (id int)")
		other, err := s.db.Conn(ctx(t))
		require.NoError(t, err)
		defer other.Close()
		s.db.SetMaxOpenConns(2)
		change := "SELECT"
		load := loadAfter(&s.Fence, countItems+" + 0 * (SELECT count(*) FROM value)", func(tx sqlfence.Conn) {
			assert.NoError(t, exec(t, tx, "SELECT 1"))
			_, err := other.ExecContext(ctx(t), change)
			assert.NoError(t, err)
			change = "SELECT"
		})
		run(t, s.db, "CREATE SCHEMA fixed", "ALTER TABLE value SET SCHEMA fixed", "SET search_path = public, fixed", "TABLE next.item")
		for range 5 {
			expectTen(t, map[string]loader{"warm": load})()
		}
		change = "INSERT INTO next.item TABLE item; ALTER SCHEMA public RENAME TO former; ALTER SCHEMA next RENAME TO public"
		expectTen(t, map[string]loader{"swap": load})()
	})
}

func TestSchedule_A21_ASessionEndsBeforeTheCheck(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		c := clienttest.Start(t).Client(client.Options{})
		runs, ends := 0, 0
		rows := cache.New(c, "row", sqlfence.Load(&s.Fence, func(_ context.Context, tx sqlfence.Conn, id int) (int, error) {
			runs++
			if runs <= ends {
				_ = exec(t, tx, "SELECT pg_terminate_backend(pg_backend_pid())")
			}
			if id < 0 {
				return 0, sql.ErrNoRows
			}
			return id, nil
		}))
		pages := cache.New(c, "page", rows.Get, cache.IgnoreParts())
		get := func(id, endingRuns int) (fills uint64) {
			runs, ends = 0, endingRuns
			before := c.Stats().Fills
			got, err := pages.Get(ctx(t), id)
			require.Equal(t, id < 0, errors.Is(err, cache.ErrNotFound), err)
			require.Equal(t, max(id, 0), got)
			require.Equal(t, 2, runs)
			return c.Stats().Fills - before
		}
		require.EqualValues(t, 2, get(1, 1))
		require.Zero(t, get(2, 2), "neither the row nor the value that is made from it")
		require.Zero(t, get(-1, 2))

		runs, ends = 0, 2
		hurried := sqlfence.Load(&s.Fence, func(ctx context.Context, tx sqlfence.Conn, id int) (int, error) {
			runs++
			_ = exec(t, tx, "SELECT pg_terminate_backend(pg_backend_pid())")
			deadline, _ := ctx.Deadline()
			time.Sleep(time.Until(deadline) / 2)
			return id, nil
		})
		brief, cancel := context.WithTimeout(ctx(t), 2*time.Second)
		defer cancel()
		_, err := hurried(brief, 1)
		require.NoError(t, err)
		require.Equal(t, 1, runs, "a repetition would miss the deadline")
	})
}

// PgBouncer prepares statements under such names, and keeps them.
func TestAnOutdatedPlanInAPooler(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		s.db.SetMaxOpenConns(1)
		run(t, s.db, createItems, "PREPARE pgbouncer_1 AS TABLE item", pgMigrations["rewrite"].change)
		runs := 0
		_, err := sqlfence.Load(&s.Fence, func(_ context.Context, tx sqlfence.Conn, _ int) (int, error) {
			runs++
			return 0, exec(t, tx, "EXECUTE pgbouncer_1")
		})(ctx(t), 0)
		require.ErrorContains(t, err, "RECONNECT")
		require.ErrorContains(t, err, "cached plan must not change result type")
		require.Equal(t, 2, runs)
	})
}

func TestALoaderMayTakeAnErrorForAMissingRow(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		_, err := sqlfence.Load(&s.Fence, func(_ context.Context, tx sqlfence.Conn, _ int) (int, error) {
			require.Error(t, exec(t, tx, "SELECT 'no uuid'::uuid"))
			return 0, client.ErrNotFound
		})(ctx(t), 1)
		require.ErrorIs(t, err, client.ErrNotFound)
	})
}

func TestMigrationsOfMySQL(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		const count = "SELECT count(*) FROM item WHERE id > ?"
		run(t, s.db, "CREATE TABLE item (id int PRIMARY KEY)", "INSERT INTO item VALUES (1), (2), (3), (4), (5), (6), (7), (8), (9), (10)")
		rebuild := sync.OnceFunc(func() { run(t, s.db, "ALTER TABLE item MODIFY id bigint") })
		expectTen(t, map[string]loader{"rebuild": loadAfter(&s.Fence, count, func(tx sqlfence.Conn) {
			assert.NoError(t, exec(t, tx, "SELECT * FROM things"))
			rebuild()
		})})()

		run(t, s.db, "CREATE TABLE copy LIKE item")
		swap := sync.OnceFunc(func() {
			run(t, s.db, "INSERT INTO copy SELECT * FROM item", "RENAME TABLE item TO former, copy TO item")
		})
		expectTen(t, map[string]loader{"swap": loadAfter(&s.Fence, count, func(sqlfence.Conn) { swap() })})()
	})
}
