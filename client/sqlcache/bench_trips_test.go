package sqlcache_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// operation is timed for a topic that nobody has used, after the steps before it.
type operation struct {
	name   string
	before []step
	timed  step
}

type step = func(topic int) error

const (
	titleByID   = "SELECT title FROM topic WHERE id = $1"
	renameTopic = "UPDATE topic SET title = title || '!' WHERE id = $1"
)

// BenchmarkTrips divides the median time of each operation by the time of a bare query. With the long delay of `make netbench`,
// that counts the round trips that follow one another. It has topics for 18 iterations.
func BenchmarkTrips(b *testing.B) {
	s := newSite(b).withCache()
	bare := &forum{db: s.Admin}
	topic := 0
	timeOf := func(b *testing.B, run step) time.Duration {
		began := time.Now()
		require.NoError(b, run(topic))
		return time.Since(began)
	}
	median := func(times []time.Duration) float64 {
		slices.Sort(times)
		return times[len(times)/2].Seconds()
	}
	for _, o := range slices.Concat(typedOperations(b, s), connectorOperations(b, s, "connector", "pgx"), connectorOperations(b, s, "pgxpool", "pgxpool")) {
		b.Run(o.name, func(b *testing.B) {
			var times, trips []time.Duration
			for b.Loop() {
				topic++
				trips = append(trips, timeOf(b, bare.topic))
				for _, prepare := range o.before {
					require.NoError(b, prepare(topic))
				}
				times = append(times, timeOf(b, o.timed))
			}
			b.ReportMetric(median(times)/median(trips), "trips")
			b.ReportMetric(0, "ns/op")
		})
	}
}

func typedOperations(b *testing.B, s *site) []operation {
	ctx := b.Context()
	s.Admin.SetMaxIdleConns(16)
	fence := sqlfence.Postgres(s.Admin, sqlfence.Options{})
	c := s.newClient(b, fence)
	cluster, err := c.Cluster(ctx)
	require.NoError(b, err)
	require.NoError(b, fence.Install(ctx, cluster.ID, cluster.Shards))
	query := func(ctx context.Context, q sqlfence.Conn, id int) (title string, err error) {
		err = q.QueryRowContext(ctx, titleByID, id%500).Scan(&title)
		return title, err
	}
	load := func(ctx context.Context, id int) (string, error) { return query(ctx, s.Admin, id) }
	get := func(titles *cache.Cache[int, string]) step {
		return func(id int) error {
			_, err := titles.Get(ctx, id)
			return err
		}
	}
	plain := cache.New(c, "title", load)
	near := get(cache.New(s.newClient(b, fence), "title", load, cache.Near()))
	fenced := cache.New(c, "fenced", sqlfence.Load(fence, query))
	byQuery := sqlfence.Query[int](fence, titleByID, sqlfence.RowTo[string])
	queried := cache.New(c, "queried", func(ctx context.Context, id int) (string, error) { return byQuery(ctx, id%500) })
	invalidate := func(id int) error { return plain.Invalidate(ctx, id) }
	getTen := func(id int) error {
		var ids []int
		for i := range 10 {
			ids = append(ids, id+500*i)
		}
		_, err := fenced.GetMany(ctx, ids)
		return err
	}
	update := func(id int) error {
		return fenced.Update(ctx, id, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
			_, err := tx.ExecContext(ctx, renameTopic, id)
			return err
		}))
	}
	return []operation{
		{"Get: a hit", []step{get(plain)}, get(plain)},
		{"Get: a hit on a copy", []step{near, near, near}, near},
		{"Get: a miss, with its query", nil, get(plain)},
		{"Get: a miss through sqlfence.Query", nil, get(queried)},
		{"Get: a miss through sqlfence.Load", nil, get(fenced)},
		{"GetMany: ten hits", []step{getTen}, getTen},
		{"GetMany: ten such misses, without a batch loader", nil, getTen},
		{"Invalidate", []step{get(plain)}, invalidate},
		{"Invalidate of a copied key", []step{near, near, near}, invalidate},
		{"Update: the first in a quiet shard", []step{get(fenced)}, update},
		{"Update with one statement", []step{update, get(fenced)}, update},
	}
}

func connectorOperations(b *testing.B, s *site, name, driver string) []operation {
	one := s.newForum(b, driver)
	other := s.newForum(b, driver)
	keepCached := func(int) (err error) { // statements without hits would go to the database
		for range 30 {
			err = errors.Join(err, one.topic(0), one.posts(0), other.topic(0))
		}
		return err
	}
	writeWith := func(ctx context.Context) step {
		return func(id int) error { return one.exec(ctx, renameTopic, id) }
	}
	write := writeWith(b.Context())
	return []operation{
		{name + ": a hit on a copy", []step{keepCached, one.topic, one.topic, one.topic}, one.topic},
		{name + ": a first hit in another instance", []step{keepCached, one.topic}, other.topic},
		{name + ": a miss of a row", []step{keepCached}, one.topic},
		{name + ": a reload of a changed row", []step{keepCached, one.topic, one.topic, write}, one.topic},
		{name + ": a miss of a join", []step{keepCached}, one.posts},
		{name + ": a write", nil, write},
		{name + ": a write of a copied row", []step{keepCached, other.topic, other.topic, other.topic}, write},
		{name + ": a write with Eventual", nil, writeWith(sqlcache.Eventual(b.Context()))},
	}
}
