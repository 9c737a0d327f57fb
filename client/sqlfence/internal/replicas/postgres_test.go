package replicas_test

import (
	"context"
	"database/sql"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// pair is a PostgreSQL with a standby.
type pair struct {
	primary, standby *database.Server
	db, replica      *sql.DB
}

func startPair(t *testing.T) *pair {
	if !database.Postgres.Wanted(t) {
		t.SkipNow()
	}
	t.Parallel()
	p := &pair{primary: stopLater(t)(database.Postgres.Start("synchronous_commit=on", "full_page_writes=on"))}
	p.db = connect(t, p.primary)
	run(t, p.db, schema...)
	p.standby = follow(t, p.primary)
	p.replica = connect(t, p.standby)
	return p
}

func connect(t *testing.T, s *database.Server) *sql.DB { return open(t, "pgx", s.DSN("postgres")) }

// follow returns a standby that streams.
func follow(t *testing.T, primary *database.Server) *database.Server {
	standby := stopLater(t)(primary.Clone("--write-recovery-conf"))
	db := connect(t, standby)
	until(t, "the standby streams", func() bool {
		return number(t, db, "SELECT count(*) FROM pg_stat_wal_receiver WHERE status = 'streaming'") == 1
	})
	return standby
}

func (p *pair) shop(t *testing.T) *shop { return sqlShop(t, sqlfence.Postgres, p.db, p.replica) }

func (p *pair) pgxShop(t *testing.T) *shop {
	pool := func(s *database.Server) *pgxpool.Pool {
		pool, err := pgxpool.New(t.Context(), s.DSN("postgres"))
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		return pool
	}
	s, fence := newShop(t, p.db), pgxfence.New(pool(p.primary), sqlfence.Options{})
	fence.UseReplicas(pool(p.standby))
	s.stock = cache.New(s.client, "stock", pgxfence.Load(fence, func(ctx context.Context, tx pgx.Tx, _ int) (version int64, err error) {
		err = s.called(ctx, func(statement string) error {
			_, err := tx.Exec(ctx, statement)
			return err
		})
		if err == nil {
			err = tx.QueryRow(ctx, "SELECT version FROM stock").Scan(&version)
		}
		return version, err
	}))
	return s
}

// eachDriver runs a test with each way to reach PostgreSQL.
func (p *pair) eachDriver(t *testing.T, test func(*testing.T, *shop)) {
	t.Run("pgx", func(t *testing.T) { test(t, p.shop(t)) })
	t.Run("pgxpool", func(t *testing.T) { test(t, p.pgxShop(t)) })
	t.Run("pq", func(t *testing.T) {
		test(t, sqlShop(t, sqlfence.Postgres, open(t, "postgres", p.primary.DSN("postgres")), open(t, "postgres", p.standby.DSN("postgres"))))
	})
}

// A4: 1 W commits and invalidates. 2 R gets a lease, and reads a replica that lacks the commit.
func TestSchedule_A4_ALaggingStandby(t *testing.T) {
	p := startPair(t)
	p.eachDriver(t, func(t *testing.T, s *shop) {
		s.awaitReplica()
		run(t, p.replica, "SELECT pg_wal_replay_pause()")
		until(t, "it is paused", func() bool {
			return number(t, p.replica, "SELECT (pg_get_wal_replay_pause_state() = 'paused')::int") == 1
		})
		require.False(t, s.change())
		s.awaitLog("it is behind the primary")
		require.NotZero(t, s.stats().Lagging)
		run(t, p.replica, "SELECT pg_wal_replay_resume()")
		s.awaitReplica()

		for range 20 {
			run(t, p.db, "SET LOCAL synchronous_commit = off; UPDATE stock SET version = version + 1")
			s.miss()
		}
	})
	t.Run("a quiet primary at the start of a page", func(t *testing.T) {
		s := p.shop(t)
		until(t, "a load runs on the standby", func() bool {
			run(t, p.db, "INSERT INTO other VALUES (1)", "SELECT pg_switch_wal()")
			time.Sleep(10 * tick)
			return s.miss()
		})
	})
	t.Run("through PgBouncer", func(t *testing.T) {
		pooler := database.PgBouncer(t, p.standby.Addr())
		if pooler == nil {
			t.Skip("PgBouncer is not installed")
		}
		sqlShop(t, sqlfence.Postgres, p.db, open(t, "postgres", "postgres://postgres@"+pooler.Addr+"/postgres?sslmode=disable")).awaitReplica()
	})
	t.Run("without the cache", func(t *testing.T) {
		s := p.shop(t)
		s.node.SetFaults(clienttest.Faults{Away: true})
		until(t, "a load runs on the standby", func() bool {
			want := number(t, p.db, "UPDATE stock SET version = version + 1 RETURNING version")
			got, err := s.stock.Get(t.Context(), 1)
			require.NoError(t, err)
			require.Equal(t, want, got)
			return s.stats().OnReplica > 0
		})
	})
}

// A18: 1 A copy of the database is promoted, and logs more than the primary. 2 Its replica has passed every position.
func TestSchedule_A18_AnotherHistory(t *testing.T) {
	p := startPair(t)
	runAhead := func(db *sql.DB) {
		run(t, db, "UPDATE stock SET version = -1")
		for range 3 {
			run(t, db, "INSERT INTO other VALUES (1)", "SELECT pg_switch_wal()")
		}
	}
	refuses := func(replica *sql.DB, text string) {
		s := sqlShop(t, sqlfence.Postgres, p.db, replica)
		s.awaitLog(text)
		require.NotZero(t, s.stats().Unproven)
	}

	run(t, p.db, "CREATE DATABASE other", "CREATE ROLE shop LOGIN", "GRANT SELECT ON stock TO shop")
	p.shop(t).awaitReplica()
	refuses(open(t, "pgx", p.standby.DSN("other")), "and the primary has system")
	ordinary := open(t, "pgx", p.standby.DSN("postgres")+"&user=shop")
	refuses(ordinary, "GRANT pg_read_all_stats TO shop")
	run(t, p.db, "GRANT pg_read_all_stats TO shop")
	sqlShop(t, sqlfence.Postgres, p.db, ordinary).awaitReplica()

	restored := stopLater(t)(p.primary.Clone()) // it stays on the primary's timeline
	runAhead(connect(t, restored))
	refuses(connect(t, follow(t, restored)), "it has commits that the primary lacks")

	cascaded := connect(t, follow(t, p.standby))
	s := p.shop(t)
	s.awaitReplica()
	run(t, p.replica, "SELECT pg_promote()")
	runAhead(p.replica)
	s.awaitLog("it is no standby")
	until(t, "it follows the promoted copy", func() bool { return number(t, cascaded, "SELECT version FROM stock") == -1 })
	refuses(cascaded, "timeline 2, and the primary has")

	sqlShop(t, sqlfence.Postgres, p.replica, cascaded).awaitReplica() // as after a failover
}

// letStandbyRunAhead makes a commit that only the standby shows, and returns the version on the primary.
func (p *pair) letStandbyRunAhead(t *testing.T) int64 {
	old := number(t, p.db, "SELECT version FROM stock")
	run(t, p.db, "ALTER SYSTEM SET synchronous_standby_names = 'absent'", "SELECT pg_reload_conf()")
	until(t, "commits wait", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*tick)
		defer cancel()
		_, err := p.db.ExecContext(ctx, "INSERT INTO other VALUES (1)")
		return err != nil
	})
	go func() { _, _ = p.db.ExecContext(t.Context(), "UPDATE stock SET version = version + 1") }() // it never ends
	until(t, "the standby is ahead", func() bool { return number(t, p.replica, "SELECT version FROM stock") > old })
	return old
}

// A19: 1 R1 gets a lease. 2 W opens an intent. Its commit reaches the replica, and waits for a synchronous standby. 3 R1 reads v2 on the
// replica. 4 R2 reads v1 on the primary.
func TestSchedule_A19_AStandbyThatIsAhead(t *testing.T) {
	p := startPair(t)
	s := p.shop(t)
	s.awaitReplica()
	old := p.letStandbyRunAhead(t)

	fence := sqlfence.Postgres(p.db, sqlfence.Options{})
	fence.UseReplicas(p.replica)
	for name, ttl := range map[string]time.Duration{"filled": time.Hour, "released": -1, "unanswered": time.Hour} {
		fromStandby := false
		load := fence.Loader(func(ctx context.Context, tx sqlfence.Tx, key string) (client.Value, error) {
			var version int64
			err := tx.QueryRowContext(ctx, "SELECT version FROM stock").Scan(&version)
			if err != nil || version == old {
				return client.Value{Data: []byte("old"), TTL: ttl}, err
			}
			fromStandby = true
			_, err = s.client.BeginIntent(ctx, key, client.IntentOptions{}) // before the commit, as far as the reader can tell
			s.node.SetFaults(clienttest.Faults{Away: name == "unanswered"})
			return client.Value{Data: []byte("new"), TTL: ttl}, err
		})
		until(t, "a load runs on the standby", func() bool {
			run(t, p.db, "SET LOCAL synchronous_commit = local; INSERT INTO other VALUES (1)")
			require.NoError(t, s.client.Invalidate(t.Context(), name))
			v, err := s.client.Get(t.Context(), name, load)
			require.NoError(t, err)
			require.Equal(t, "old", string(v.Data), name)
			return fromStandby
		})
		s.node.SetFaults(clienttest.Faults{})
		before := s.stats()
		v, err := s.client.Get(t.Context(), name, load)
		require.NoError(t, err)
		require.Equal(t, "old", string(v.Data))
		before.NoLease++
		require.Equal(t, before, s.stats(), "the intent is open")
	}
}

// V13: 1 R reads the anchor of its side key. 2 W's commit reaches the replica, and waits for a synchronous standby. 3 R reads v2 on the
// replica. 4 Another reader gets v1 from the primary.
func TestSchedule_V13_ASideLoadUsesThePrimary(t *testing.T) {
	p := startPair(t)
	s := p.shop(t)
	s.awaitReplica()
	old := p.letStandbyRunAhead(t)
	other := cache.New(s.client, "stock", func(context.Context, int) (string, error) { return "of another release", nil })
	read := func(id int) int64 {
		version, err := s.stock.Get(t.Context(), id)
		require.NoError(t, err)
		return version
	}
	for range 5 {
		until(t, "the load of a key itself runs on the standby", func() bool {
			run(t, p.db, "SET LOCAL synchronous_commit = local; INSERT INTO other VALUES (1)")
			require.NoError(t, s.stock.Invalidate(t.Context(), 1, 2))
			return read(1) > old
		})
		_, err := other.Get(t.Context(), 2)
		require.NoError(t, err)
		require.Equal(t, old, read(2))
	}
}

func TestALoaderIsRepeatedOnlyIfTheStandbyFailsIt(t *testing.T) {
	p := startPair(t)
	errOwn := errors.New("the program's own")
	p.eachDriver(t, func(t *testing.T, s *shop) {
		for name, c := range map[string]struct {
			statement string
			err       error // in place of the statement's
			calls     int64
			fails     bool
		}{
			"slow":                {statement: "SELECT pg_sleep(0.7)", calls: 1},
			"own error":           {statement: "SELECT 1", err: errOwn, calls: 1, fails: true},
			"missing":             {statement: "SELECT 1", err: sql.ErrNoRows, calls: 1, fails: true},
			"bad data":            {statement: "SELECT 'x'::int", calls: 1, fails: true},
			"cancelled":           {statement: "SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(5)", calls: 2},
			"cancelled, own text": {statement: "SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(5)", err: errOwn, calls: 2},
			"terminated":          {statement: "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(5)", calls: 2},
		} {
			calls, err := s.onStandby(func(_ context.Context, run func(string) error) error {
				if err := run(c.statement); c.err == nil {
					return err
				}
				return c.err
			})
			require.Equal(t, c.fails, err != nil, "%s: %v", name, err)
			require.Equal(t, c.calls, calls, name)
		}
		require.NoError(t, p.standby.Crash())
		s.awaitReplica()
	})
}

// mute is a connection whose server gets nothing while muted is set.
type mute struct {
	net.Conn
	muted *atomic.Bool
}

func (m mute) Write(p []byte) (int, error) {
	if m.muted.Load() {
		return len(p), nil
	}
	return m.Conn.Write(p)
}

func TestAStandbyThatHangs(t *testing.T) {
	p := startPair(t)
	config, err := pgx.ParseConfig(p.standby.DSN("postgres"))
	require.NoError(t, err)
	var muted atomic.Bool
	config.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return mute{conn, &muted}, err
	}
	replica := stdlib.OpenDB(*config)
	t.Cleanup(func() { _ = replica.Close() })
	s := sqlShop(t, sqlfence.Postgres, p.db, replica)

	calls, err := s.onStandby(func(context.Context, func(string) error) error {
		muted.Store(true)
		return nil
	})
	require.NoError(t, err)
	require.EqualValues(t, 2, calls)
	s.awaitLog("does not answer in time")

	fresh := sqlShop(t, sqlfence.Postgres, p.db, replica, p.replica)
	fresh.awaitReplica()
	until(t, "loads avoid the first standby", func() bool {
		fresh.change()
		return fresh.log.count("replica=1") == 1
	})
	until(t, "the second one takes all", func() bool {
		for range 3 {
			if !fresh.change() {
				return false
			}
		}
		return true
	})
	muted.Store(false)
	s.awaitReplica()

	hurried := sqlShop(t, sqlfence.Postgres, p.db, replica)
	muted.Store(true)
	until(t, "callers with short deadlines find the hang", func() bool {
		require.NoError(t, hurried.stock.Invalidate(t.Context(), 1))
		ctx, cancel := context.WithTimeout(t.Context(), 30*tick)
		defer cancel()
		_, err := hurried.stock.Get(ctx, 1)
		return err == nil && hurried.log.count("does not answer in time") > 0
	})
}

func TestNestedLoadsShareASmallPool(t *testing.T) {
	p := startPair(t)
	p.replica.SetMaxOpenConns(2)
	s, fence := newShop(t, p.db), sqlfence.Postgres(p.db, sqlfence.Options{})
	fence.UseReplicas(p.replica)
	var chain *cache.Cache[int, int]
	chain = cache.New(s.client, "chain", sqlfence.Load(fence, func(ctx context.Context, _ sqlfence.Conn, id int) (int, error) {
		if id%10 == 0 {
			return id, nil
		}
		return chain.Get(ctx, id-1)
	}))
	run(t, p.db, "INSERT INTO other VALUES (1)")
	results := make(chan error)
	for i := range 8 {
		go func() {
			_, err := chain.Get(t.Context(), 10*i+1)
			results <- err
		}()
	}
	for range 8 {
		require.NoError(t, <-results)
	}
	require.EqualValues(t, 16, s.client.Stats().Loads)
}
