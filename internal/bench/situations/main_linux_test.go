package situations

import (
	"context"
	"database/sql"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(database.Run(withProcesses{m})) }

type withProcesses struct{ m *testing.M }

func (w withProcesses) Run() int { return process.Main(w.m) }

// connect returns a client that has reached its server.
func connect(b *testing.B, o client.Options) *client.Client {
	c, err := client.New(o)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, c.Close()) })
	_, err = c.Cluster(b.Context())
	require.NoError(b, err)
	return c
}

// start returns a new server and its client.
func start(b *testing.B, o client.Options, flags ...string) (*process.Process, *client.Client) {
	p := process.Start(b, process.Options{Flags: flags})
	o.Addr = p.Listen
	return p, connect(b, o)
}

// report prints a figure in place of the time for each operation.
func report[N int | int64](b *testing.B, n N, unit string) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(n), unit)
}

func reportTime(b *testing.B, d time.Duration, what string) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(d.Seconds()*1000, "ms-"+what)
}

func timed(do func()) time.Duration {
	began := time.Now()
	do()
	return time.Since(began)
}

// slowest starts n calls, with a pause after each, and returns the longest time of one.
func slowest(n int, pause time.Duration, do func(i int)) (longest time.Duration) {
	var all sync.WaitGroup
	var mu sync.Mutex
	for i := range n {
		all.Go(func() {
			took := timed(func() { do(i) })
			mu.Lock()
			defer mu.Unlock()
			longest = max(longest, took)
		})
		time.Sleep(pause)
	}
	all.Wait()
	return longest
}

// query stands for a database whose loads take a known time.
type query struct {
	takes time.Duration
	err   error
	loads atomic.Int64
}

func (q *query) load(ctx context.Context, key string) (client.Value, error) {
	q.loads.Add(1)
	time.Sleep(q.takes)
	if ctx.Err() != nil {
		return client.Value{}, ctx.Err()
	}
	return client.Value{Data: []byte(key)}, q.err
}

// get may be called by any goroutine.
func get(b *testing.B, c *client.Client, key string, load client.Loader) client.Value {
	v, err := c.Get(b.Context(), key, load)
	if err != nil && err != client.ErrNotFound {
		b.Error(err)
	}
	return v
}

func writeNothing(context.Context, client.Intents) error { return nil }

// shop is a database with products that cost 120, behind a cache with a fence.
type shop struct {
	*client.Client
	server  *process.Process
	cluster client.ClusterInfo
	dsn     string
	db      *sql.DB
	fence   *sqlfence.Fence
	loads   atomic.Int64
}

const products = 20_000

func openShop(b *testing.B, o client.Options, flags ...string) *shop {
	dsn, ok := database.Postgres.DSN(b)
	if !ok {
		b.Skip("it needs PostgreSQL")
	}
	db, err := sql.Open("pgx", dsn)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, db.Close()) })
	s := &shop{dsn: dsn, db: db, fence: sqlfence.Postgres(db, sqlfence.Options{})}
	s.exec(b, "CREATE TABLE product (id integer PRIMARY KEY, cents integer NOT NULL)")
	s.exec(b, "INSERT INTO product SELECT i, 120 FROM generate_series(1, $1) AS i", products)
	o.Fencer = s.fence
	s.server, s.Client = start(b, o, flags...)
	s.cluster, err = s.Cluster(b.Context())
	require.NoError(b, err)
	require.NoError(b, s.fence.Install(b.Context(), s.cluster.ID, s.cluster.Shards))
	return s
}

func (s *shop) exec(b *testing.B, statement string, args ...any) {
	_, err := s.db.Exec(statement, args...)
	require.NoError(b, err)
}

// price reads a product through the cache. Its key is its id.
func (s *shop) price(b *testing.B, key string) (cents string, cached bool) {
	v := get(b, s.Client, key, s.fence.Loader(func(ctx context.Context, tx sqlfence.Tx, key string) (v client.Value, err error) {
		s.loads.Add(1)
		v.Tags = []string{"catalogue"}
		err = tx.QueryRowContext(ctx, "SELECT cents FROM product WHERE id = $1::text::integer", key).Scan(&v.Data)
		return v, err
	}))
	return string(v.Data), v.Cached
}

func (s *shop) write(statement string) client.WriteFunc {
	return s.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		_, err := tx.ExecContext(ctx, statement)
		return err
	})
}
