package experiment

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
	"github.com/leasecache/leasecache/internal/test/database"
)

// databaseSettings make commits durable, as PostgreSQL's own do. No checkpoint runs during
// a measurement.
var databaseSettings = []string{
	"fsync=on", "synchronous_commit=on", "full_page_writes=on", "shared_buffers=256MB",
	"checkpoint_timeout=1h", "max_wal_size=8GB",
}

// source is a database with a leasecached in front of it. The database is measured and has the servers'
// core to itself; the cache runs beside the load.
type source struct {
	b       *Bench
	dsn     string
	major   int // version of the database
	db      *sql.DB
	cache   *target.Server
	client  *client.Client
	fence   *sqlfence.Fence
	cluster client.ClusterInfo
}

// source starts both, with Scale.Rows rows, the fence, and a client that uses it. The database, which all
// experiments share, starts once.
func (b *Bench) source(ctx context.Context) *source {
	ok(ctx.Err())
	if b.postgres == nil {
		ok(target.On(b.Cores.Server, func() (err error) {
			b.postgres, err = database.Postgres.Start(databaseSettings...)
			return err
		}))
	}
	s := &source{b: b, dsn: b.postgres.DSN("postgres")}
	s.db = must(sql.Open("pgx", s.dsn))
	s.db.SetMaxIdleConns(100) // the CPU time of a closed connection would not count
	s.fence = sqlfence.Postgres(s.db, sqlfence.Options{})
	s.cache = b.start(ctx, b.Kinds[0], target.Options{Memory: 256 * mib, Core: b.Cores.Load, Notes: true})
	s.client = must(client.New(client.Options{Addr: s.cache.Addr, Fencer: s.fence}))
	b.ends = append(b.ends, s.db.Close, s.client.Close)
	ok(whenAvailable(ctx, func() (err error) {
		s.cluster, err = s.client.Cluster(ctx)
		return err
	}))
	must(s.db.ExecContext(ctx, "DROP TABLE IF EXISTS item, leasecache_fence")) // of another experiment
	ok(s.fence.Install(ctx, s.cluster.ID, s.cluster.Shards))
	ok(s.db.QueryRowContext(ctx, "SELECT current_setting('server_version_num')::integer / 10000").Scan(&s.major))
	for _, q := range []string{
		"CREATE TABLE item (id integer PRIMARY KEY, n bigint NOT NULL, note text NOT NULL) WITH (fillfactor = 50)",
		fmt.Sprintf("INSERT INTO item SELECT i, 0, repeat('x', 100) FROM generate_series(0, %d) AS i", b.Scale.Rows-1),
		"CHECKPOINT",
		// The first change of a page after a checkpoint writes the whole page to the WAL. These two
		// change all pages before anything is measured.
		"UPDATE item SET n = n + 1",
		"SELECT token FROM leasecache_fence FOR SHARE",
		"VACUUM ANALYZE item",
	} {
		must(s.db.ExecContext(ctx, q))
	}
	// The first intent of a shard since the server's start waits for a note on the server's disk.
	var keys []string
	noted := make(map[uint32]bool)
	for row := range b.Scale.Rows {
		if shard := s.cluster.Shard(key(row)); !noted[shard] {
			noted[shard] = true
			keys = append(keys, key(row))
		}
	}
	ok(whenAvailable(ctx, func() error {
		return s.client.Update(ctx, keys, func(context.Context, client.Intents) error { return nil })
	}))
	return s
}

const keyPrefix = "item:"

func key(row uint32) string { return keyPrefix + strconv.FormatUint(uint64(row), 10) }

const changeRow = "UPDATE item SET n = n + 1 WHERE id = $1"

// change is the write that is measured at every level.
func change(ctx context.Context, tx sqlfence.Tx, row uint32) error {
	_, err := tx.ExecContext(ctx, changeRow, int64(row))
	return err
}

// level is a way to write a row.
type level struct {
	name   string
	update func(ctx context.Context, row uint32) error
}

// levels write through database/sql.
func (s *source) levels() []level {
	bare := func(ctx context.Context, row uint32) error {
		tx, err := s.db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		if err := change(ctx, tx, row); err != nil {
			return errors.Join(err, tx.Rollback())
		}
		return tx.Commit()
	}
	return s.levelsOf(bare, func(ctx context.Context, in client.Intents, row uint32) error {
		return s.fence.InTx(ctx, in, func(tx sqlfence.Tx) error { return change(ctx, tx, row) })
	})
}

// pgxLevels returns the levels of each case that writes through pgx's own pool.
func (s *source) pgxLevels(ctx context.Context, writers int) map[string][]level {
	config := must(pgxpool.ParseConfig(s.dsn))
	config.MaxConns = int32(writers)
	pool := must(pgxpool.NewWithConfig(ctx, config))
	s.b.ends = append(s.b.ends, func() error { pool.Close(); return nil })
	fence := pgxfence.New(pool, sqlfence.Options{})
	change := func(ctx context.Context, row uint32) func(pgx.Tx) error {
		return func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, changeRow, int64(row))
			return err
		}
	}
	bare := func(ctx context.Context, row uint32) error { return pgx.BeginFunc(ctx, pool, change(ctx, row)) }
	autocommit := func(ctx context.Context, row uint32) error {
		_, err := pool.Exec(ctx, changeRow, int64(row))
		return err
	}
	exec := func(ctx context.Context, in client.Intents, row uint32) error {
		return fence.Exec(changeRow, int64(row))(ctx, in)
	}
	return map[string][]level{
		report.AnyRowPgx: s.levelsOf(bare, func(ctx context.Context, in client.Intents, row uint32) error {
			return fence.InTx(ctx, in, change(ctx, row))
		}),
		report.AnyRowBatch: s.levelsOf(bare, func(ctx context.Context, in client.Intents, row uint32) error {
			return fence.Batch(func(b *pgx.Batch) { b.Queue(changeRow, int64(row)) })(ctx, in)
		}),
		report.AnyRowExec: s.levelsOf(bare, exec),
		report.AnyRowAuto: s.levelsOf(autocommit, exec),
	}
}

// levelsOf returns the levels for a transaction without and with the fence.
func (s *source) levelsOf(bare func(context.Context, uint32) error, fenced func(context.Context, client.Intents, uint32) error) []level {
	return []level{
		{report.Bare, bare},
		{report.AtLease, func(ctx context.Context, row uint32) error {
			if err := bare(ctx, row); err != nil {
				return err
			}
			return s.client.Invalidate(ctx, key(row))
		}},
		{report.AtIntent, func(ctx context.Context, row uint32) error {
			return s.client.Update(ctx, []string{key(row)}, func(ctx context.Context, in client.Intents) error {
				return fenced(ctx, in, row)
			})
		}},
	}
}

// load reads a row for the cache.
func (s *source) load(ctx context.Context, tx sqlfence.Tx, key string) (v client.Value, err error) {
	row, err := strconv.ParseInt(strings.TrimPrefix(key, keyPrefix), 10, 64)
	if err != nil {
		return v, err
	}
	err = tx.QueryRowContext(ctx, "SELECT n || note FROM item WHERE id = $1", row).Scan(&v.Data)
	return v, err
}

// expense is what the database and the cores have used so far.
type expense struct {
	usage
	wal float64 // bytes
}

func (s *source) expense(ctx context.Context) (e expense) {
	rows := must(s.db.QueryContext(ctx, "SELECT pid, (pg_current_wal_insert_lsn() - '0/0')::double precision FROM pg_stat_activity"))
	defer rows.Close()
	var total time.Duration
	for rows.Next() {
		var pid int
		ok(rows.Scan(&pid, &e.wal))
		if used, err := target.CPU(pid); err == nil { // else the process has just ended
			total += used
		}
	}
	ok(rows.Err())
	e.usage = s.b.usage(total, s.cache)
	return e
}

// measured runs do and adds its shares of the cores. It returns the time, and the expenses of that time.
func (s *source) measured(ctx context.Context, p *report.Point, do func()) (seconds float64, database time.Duration, wal float64) {
	from := s.expense(ctx)
	do()
	to := s.expense(ctx)
	p.Add(report.Postgres, float64(s.major))
	return to.since(p, from.usage).Seconds(), to.server - from.server, to.wal - from.wal
}

// crew runs do in several goroutines again and again, for a time, and returns the durations of the calls.
// The first error ends it.
func crew(ctx context.Context, members int, d time.Duration, do func(context.Context, *rand.Rand) error) (load.Histogram, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var (
		all  sync.WaitGroup
		mu   sync.Mutex
		took = load.NewHistogram()
		end  = time.Now().Add(d)
	)
	for member := range members {
		all.Go(func() {
			r, first := rand.New(rand.NewPCG(uint64(member), uint64(members))), true
			for now := time.Now(); (now.Before(end) || first) && ctx.Err() == nil; first = false {
				if err := whenAvailable(ctx, func() error { return do(ctx, r) }); err != nil {
					cancel(err)
					return
				}
				then := time.Now()
				mu.Lock()
				took.Add(then.Sub(now))
				mu.Unlock()
				now = then
			}
		})
	}
	all.Wait()
	return took, context.Cause(ctx)
}

// whenAvailable retries what fails because the cache has no owner for the key, as applications do: on a
// busy machine a node may lose its session for a moment.
func whenAvailable(ctx context.Context, do func() error) error {
	for end := time.Now().Add(30 * time.Second); ; {
		err := do()
		unavailable := errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrIntentUnavailable)
		if !unavailable || time.Now().After(end) || nap.Sleep(ctx, 10*time.Millisecond) != nil {
			return err
		}
	}
}
