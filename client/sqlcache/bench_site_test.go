package sqlcache_test

import (
	"database/sql"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
	"github.com/leasecache/leasecache/internal/test/process"
)

// site is the servers of a forum. It needs Linux.
type site struct {
	*followed.World
	nodes         []*process.Process // nil without a cache
	instances     []*forum
	databaseTicks func() int
}

func newSite(b *testing.B) *site {
	w := followed.New(b, database.Postgres, forumSchema, "fsync=on", "full_page_writes=on")
	return &site{World: w, databaseTicks: ticksOf(b, w)}
}

func (s *site) withCache() *site {
	s.nodes = s.WithThreeNodes()
	s.Map("tables = ['*']\nby_index = ['*']")
	s.Start()
	return s
}

func (s *site) newClient(b *testing.B, fencer client.Fencer) *client.Client {
	silent := slog.New(slog.DiscardHandler)
	c, err := client.New(client.Options{Addr: s.Node.Listen, Namespace: followed.Namespace, Fencer: fencer, Logger: silent})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, c.Close()) })
	return c
}

func (s *site) newPoolForum(b *testing.B) *forum {
	bare := openPool(b, s.Server.DSN("postgres"), withConns(16))
	if s.nodes == nil {
		return &forum{pool: bare}
	}
	cached, err := pgxcache.Wrap(s.newClient(b, nil), bare, sqlcache.Options{})
	require.NoError(b, err)
	b.Cleanup(cached.Close)
	return &forum{pool: cached}
}

// newForum takes the name of a driver of database/sql, or "pgxpool".
func (s *site) newForum(b *testing.B, driver string) *forum {
	if driver == "pgxpool" {
		return s.newPoolForum(b)
	}
	var db *sql.DB
	var err error
	if s.nodes == nil {
		db, err = sql.Open(driver, s.Server.DSN("postgres"))
	} else {
		db, err = sqlcache.Open(s.newClient(b, nil), driver, s.Server.DSN("postgres"), sqlcache.Options{})
	}
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, db.Close()) })
	db.SetMaxIdleConns(16)
	return &forum{db: db}
}

// otherTicks is the CPU time of the program and the nodes.
func (s *site) otherTicks(b *testing.B) int {
	n := ownTicks(b, os.Getpid())
	for _, node := range s.nodes {
		n += ownTicks(b, node.PID())
	}
	return n
}

func ownTicks(b *testing.B, pid int) int {
	proc, err := procfs.NewProc(pid)
	require.NoError(b, err)
	s, err := proc.Stat()
	require.NoError(b, err)
	return int(s.UTime + s.STime)
}

type traffic struct {
	callers int
	pause   time.Duration // the mean before each request
	cold    bool          // without warming up
}

var rush = traffic{callers: 16}

// warmUp lets each instance see each topic several times. The bare driver only needs its connections.
func (s *site) warmUp(b *testing.B, request forumRequest) {
	var sum siteTotals
	for range 6 {
		s.serve(b, request, rush, time.Second, &sum)
		if s.nodes == nil || len(sum.times) >= 10_000 {
			return
		}
	}
}

// serve adds a round to sum. Meanwhile another program likes ten posts a second, without the connector.
func (s *site) serve(b *testing.B, request forumRequest, t traffic, length time.Duration, sum *siteTotals) {
	sum.database -= s.databaseTicks()
	sum.others -= s.otherTicks(b)
	end := time.Now().Add(length)
	times := make([][]time.Duration, t.callers)
	var all sync.WaitGroup
	all.Go(func() { timeRequests(b, &forum{db: s.Admin}, (*forum).like, 100*time.Millisecond, end) })
	for i := range times {
		all.Go(func() { times[i] = timeRequests(b, s.instances[i%len(s.instances)], request, t.pause, end) })
	}
	all.Wait()
	sum.others += s.otherTicks(b)
	sum.database += s.databaseTicks()
	sum.times = append(sum.times, slices.Concat(times...)...)
}

func timeRequests(b *testing.B, f *forum, request forumRequest, pause time.Duration, end time.Time) (times []time.Duration) {
	for {
		time.Sleep(min(rand.N(2*pause+1), time.Until(end)))
		began := time.Now()
		if began.After(end) || !assert.NoError(b, request(f, rand.N(500))) {
			return times
		}
		times = append(times, time.Since(began))
	}
}

// siteTotals are the sums of some rounds.
type siteTotals struct {
	times            []time.Duration
	database, others int // ticks
}

func (sum *siteTotals) report(b *testing.B, way string) {
	const microsPerTick = 10_000
	var total time.Duration
	for _, took := range sum.times {
		total += took
	}
	slices.Sort(sum.times)
	requests := float64(len(sum.times))
	b.ReportMetric(total.Seconds()*1e6/requests, way+"-mean-µs")
	b.ReportMetric(sum.times[len(sum.times)*99/100].Seconds()*1e6, way+"-p99-µs")
	b.ReportMetric(float64(sum.database)*microsPerTick/requests, way+"-database-µs")
	b.ReportMetric(float64(sum.database+sum.others)*microsPerTick/requests, way+"-all-µs")
}
