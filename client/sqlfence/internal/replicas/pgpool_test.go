package replicas_test

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

const (
	selectVersion = "SELECT version FROM stock WHERE $1::int IS NOT NULL"
	selectIDs     = "SELECT id FROM stock, generate_series(1, 3) AS id WHERE id = ANY ($1)"
	raiseVersion  = "UPDATE stock SET version = version + 1"
)

// splitProgram uses each kind of statement of one package.
type splitProgram struct {
	fence interface {
		client.Fencer
		FenceMany(context.Context, string, map[uint32]uint64) ([]uint32, error)
		Retire(context.Context, string) error
	}
	loaders    []func(context.Context, int) (int64, error)
	batch      func(context.Context, []int) (map[int]int, error)
	writes     []client.WriteFunc
	refused    []client.WriteFunc // the writes that meet a retired fence
	inTx       func(func(context.Context) error) client.WriteFunc
	useReplica func()
}

// migrateOnce returns a function whose first call makes a running Load compare the definitions of its table.
func (p *pair) migrateOnce(t *testing.T) func() {
	return sync.OnceFunc(func() {
		_, err := p.db.Exec("GRANT SELECT ON stock TO PUBLIC; REVOKE SELECT ON stock FROM PUBLIC")
		assert.NoError(t, err)
	})
}

func (p *pair) sqlProgram(t *testing.T, driver, dsn string) splitProgram {
	db := open(t, driver, dsn)
	db.SetMaxOpenConns(2)
	f := sqlfence.Postgres(db, sqlfence.Options{})
	migrate := p.migrateOnce(t)
	load := sqlfence.Load(f, func(ctx context.Context, tx sqlfence.Conn, id int) (version int64, err error) {
		err = tx.QueryRowContext(ctx, selectVersion, id).Scan(&version)
		migrate()
		return version, err
	})
	write := f.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		_, readErr := tx.ExecContext(ctx, selectVersion, 1)
		_, err := tx.ExecContext(ctx, raiseVersion)
		return errors.Join(readErr, err)
	})
	return splitProgram{
		fence:   f,
		loaders: []func(context.Context, int) (int64, error){load, sqlfence.Query[int](f, selectVersion, sqlfence.RowTo[int64])},
		batch:   sqlfence.QueryBatch(f, selectIDs, sqlfence.RowTo[int], func(id int) int { return id }),
		writes:  []client.WriteFunc{write},
		refused: []client.WriteFunc{write},
		inTx: func(fn func(context.Context) error) client.WriteFunc {
			return f.Write(func(ctx context.Context, _ sqlfence.Conn) error { return fn(ctx) })
		},
		useReplica: func() { f.UseReplicas(p.replica) },
	}
}

func (p *pair) pgxProgram(t *testing.T, dsn string) splitProgram {
	pool := func(dsn string) *pgxpool.Pool {
		pool, err := pgxpool.New(t.Context(), dsn+"&pool_max_conns=2")
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		return pool
	}
	f := pgxfence.New(pool(dsn), sqlfence.Options{})
	migrate := p.migrateOnce(t)
	load := pgxfence.Load(f, func(ctx context.Context, tx pgx.Tx, id int) (version int64, err error) {
		err = tx.QueryRow(ctx, selectVersion, id).Scan(&version)
		migrate()
		return version, err
	})
	write := f.Write(func(ctx context.Context, tx pgx.Tx) error {
		_, readErr := tx.Exec(ctx, selectVersion, 1)
		_, err := tx.Exec(ctx, raiseVersion)
		return errors.Join(readErr, err)
	})
	batch := f.Batch(func(b *pgx.Batch) {
		b.Queue(selectVersion, 1)
		b.Queue(raiseVersion)
	})
	// Pgpool-II 4.3 can hang if a SELECT that it has prepared on the standby follows a failed check. The manual has that limit.
	batchWithoutRead := f.Batch(func(b *pgx.Batch) { b.Queue(raiseVersion) })
	return splitProgram{
		fence:   f,
		loaders: []func(context.Context, int) (int64, error){load, pgxfence.Query[int](f, selectVersion, pgx.RowTo[int64])},
		batch:   pgxfence.QueryBatch(f, selectIDs, pgx.RowTo[int], func(id int) int { return id }),
		writes:  []client.WriteFunc{write, batch, f.Exec(raiseVersion)},
		refused: []client.WriteFunc{write, batchWithoutRead, f.Exec(raiseVersion)},
		inTx: func(fn func(context.Context) error) client.WriteFunc {
			return f.Write(func(ctx context.Context, _ pgx.Tx) error { return fn(ctx) })
		},
		useReplica: func() { f.UseReplicas(pool(p.standby.DSN("postgres"))) },
	}
}

func (p *pair) exercise(t *testing.T, program splitProgram) {
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	s := newShop(t, p.db)
	s.client = s.node.Client(client.Options{Fencer: program.fence})
	s.stock = cache.New(s.client, "stock", program.loaders[1])
	require.NoError(t, s.client.Ready(ctx))

	for _, write := range slices.Repeat(program.writes, 2) { // also when the statements are prepared
		require.NoError(t, s.stock.Update(ctx, 1, write))
		require.NoError(t, s.stock.Update(ctx, 1, write, s.stock.Also(2, 3, 4)))
		require.NoError(t, s.stock.Update(ctx, 1, write, s.stock.Tag("all")))
	}
	announce := program.inTx(func(ctx context.Context) error { return s.stock.Announce(ctx, 1) })
	require.NoError(t, s.client.Update(ctx, nil, announce, client.OnlyAnnounced()))

	want := number(t, p.db, "SELECT version FROM stock")
	var crowd sync.WaitGroup
	for _, load := range slices.Repeat(program.loaders, 12) {
		crowd.Go(func() {
			version, err := load(ctx, 1)
			assert.NoError(t, err)
			assert.Equal(t, want, version)
		})
	}
	crowd.Wait()
	found, err := program.batch(ctx, []int{1, 2})
	require.NoError(t, err)
	require.Len(t, found, 2)

	program.useReplica()
	s.awaitReplica()
	run(t, p.db, "BEGIN; INSERT INTO other VALUES (1); ROLLBACK") // the load asks the primary to send this
	s.miss()

	cluster, err := s.client.Cluster(ctx)
	require.NoError(t, err)
	require.NoError(t, program.fence.Fence(ctx, cluster.ID, 0, 5))
	raised, err := program.fence.FenceMany(ctx, cluster.ID, map[uint32]uint64{1: 5, 2: 5})
	require.NoError(t, err)
	require.Equal(t, []uint32{1, 2}, raised)
	require.NoError(t, program.fence.Retire(ctx, cluster.ID))
	for _, write := range program.refused {
		require.ErrorIs(t, s.stock.Update(ctx, 1, write, client.WithAttempts(1)), client.ErrFenced)
	}
}

// With a list of functions, Pgpool-II no longer takes a volatile function for a write.
func TestPgpoolSendsNothingToTheStandby(t *testing.T) {
	executed := regexp.MustCompile(`(?m)^proxied LOG: +(?:statement|execute \S+): (.*)`)
	parsed := regexp.MustCompile(`(?m)^proxied LOG: .* parse \S+: (SELECT .*)`) // see pgxfence's endClock
	harmless := regexp.MustCompile(`(?i)^(BEGIN[ A-Z,]*|COMMIT|ROLLBACK( AND CHAIN)?|ABORT|DISCARD ALL|-- ping|;|)$`)
	for _, setting := range []string{"", "write_function_list = 'nextval,setval'", "read_only_function_list = '.*'"} {
		t.Run(cmp.Or(setting, "default"), func(t *testing.T) {
			p := startPair(t)
			run(t, p.replica, "ALTER SYSTEM SET log_min_duration_statement = 0")
			run(t, p.replica, "ALTER SYSTEM SET log_statement = 'all'", "ALTER SYSTEM SET log_line_prefix = '%u '", "SELECT pg_reload_conf()")
			run(t, p.db, "CREATE USER proxied SUPERUSER")
			until(t, "the standby has the user, and logs", func() bool {
				return number(t, p.replica, "SELECT count(*) FROM pg_roles WHERE rolname = 'proxied' AND current_setting('log_statement') = 'all'") == 1
			})
			proxy := database.Pgpool(t, p.primary.Addr(), p.standby.Addr(), setting)
			if proxy == nil {
				t.SkipNow()
			}
			dsn := "postgres://proxied@" + proxy.Addr + "/postgres?sslmode=disable"
			seen := 0
			onStandby := func(t *testing.T) (statements []string) {
				log, err := p.standby.Log()
				require.NoError(t, err)
				for _, line := range executed.FindAllStringSubmatch(log[seen:], -1) {
					if !harmless.MatchString(strings.TrimSpace(line[1])) {
						statements = append(statements, line[1])
					}
				}
				for _, line := range parsed.FindAllStringSubmatch(log[seen:], -1) {
					if line[1] != selectVersion && line[1] != selectIDs { // the program's own
						statements = append(statements, line[1])
					}
				}
				seen = len(log)
				return statements
			}
			try := func(name string, program func(*testing.T) splitProgram) {
				t.Run(name, func(t *testing.T) {
					onStandby(t)
					p.exercise(t, program(t))
					require.Empty(t, onStandby(t))
				})
			}
			t.Run("the proxy splits", func(t *testing.T) {
				number(t, open(t, "pgx", dsn), "SELECT version FROM stock")
				require.Contains(t, onStandby(t), "SELECT version FROM stock")
			})
			try("pq", func(t *testing.T) splitProgram { return p.sqlProgram(t, "postgres", dsn) })
			for _, mode := range []string{"cache_statement", "cache_describe", "describe_exec", "exec", "simple_protocol"} {
				dsn := dsn + "&default_query_exec_mode=" + mode
				try("stdlib, "+mode, func(t *testing.T) splitProgram { return p.sqlProgram(t, "pgx", dsn) })
				try("pgxfence, "+mode, func(t *testing.T) splitProgram { return p.pgxProgram(t, dsn) })
			}
		})
	}
}

// Pgpool-II ends the session of a client that uses a statement which it has forgotten.
func TestPgpoolThatLosesTheCheckFailsNoWrite(t *testing.T) {
	p := startPair(t)
	proxy := database.Pgpool(t, p.primary.Addr(), p.standby.Addr(), "")
	if proxy == nil {
		t.SkipNow()
	}
	for _, reset := range []string{"DISCARD ALL", "DEALLOCATE ALL"} {
		t.Run(reset, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), hang)
			defer cancel()
			db := open(t, "pgx", "postgres://postgres@"+proxy.Addr+"/postgres?sslmode=disable")
			db.SetMaxOpenConns(1)
			f := sqlfence.Postgres(db, sqlfence.Options{})
			c := newShop(t, p.db).node.Client(client.Options{Fencer: f})
			write := f.Write(func(ctx context.Context, tx sqlfence.Conn) error {
				_, err := tx.ExecContext(ctx, raiseVersion)
				return err
			})
			before := number(t, p.db, "SELECT version FROM stock")
			for range 4 {
				require.NoError(t, c.Update(ctx, []string{"stock"}, write))
				run(t, db, reset)
			}
			require.Equal(t, before+4, number(t, p.db, "SELECT version FROM stock"))
		})
	}
}
