package sqlcache_test

import (
	"context"
	"database/sql"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/internal/test/followed"
)

const (
	dayOfSale = "SELECT at::date::text FROM sale WHERE id = $1"
	sales     = `CREATE TABLE sale (id int PRIMARY KEY, at timestamptz);
		INSERT INTO sale SELECT generate_series(1, 20), '2030-01-01 20:00+00';
		CREATE SCHEMA other; CREATE TABLE other.sale (LIKE sale INCLUDING ALL); INSERT INTO other.sale VALUES (1, '1999-09-09');`
	inUTC, inTokyo = "&TimeZone=UTC", "&TimeZone=Asia/Tokyo"
)

func worldOfSales(t *testing.T) *followed.World {
	w := smallWorld(t)
	w.Exec(sales)
	w.Map(`tables = ["public.*", "other.*"]`)
	w.Start()
	return w
}

func poolWith(w *followed.World, settings string) *sql.DB {
	return w.Open("pgx", w.Server.DSN("postgres")+settings)
}

// Q39: 1 A program fills a key. 2 Another one has that kind, and another role, search path or time zone. 3 It gets a hit.
func TestSchedule_Q39_NoHitsFromAnotherSession(t *testing.T) {
	w := worldOfSales(t)
	first := newProgram(t, w, poolWith(w, inUTC), client.Options{})
	days := first.cacheOf(dayOfSale)
	outerOf := func(p *program, days *cache.Cache[int, string]) *cache.Cache[int, string] {
		return cache.New(p.c, "outer", days.Get)
	}
	for settings, want := range map[string]string{
		inTokyo:                           "2030-01-02",
		inUTC + "&search_path=other":      "1999-09-09",
		inUTC + "&role=pg_read_all_stats": "",
	} {
		first.awaitCached(outerOf(first, days), 1, "2030-01-01")
		second := newProgram(t, w, poolWith(w, settings), client.Options{})
		own := second.cacheOf(dayOfSale)
		for _, from := range []*cache.Cache[int, string]{outerOf(second, own), own} {
			for range 2 {
				first.awaitCached(days, 1, "2030-01-01")
				got, err := from.Get(t.Context(), 1)
				require.Equal(t, want, got, settings)
				require.Equal(t, want == "", err != nil, "%s: %v", settings, err)
			}
		}
	}
}

func TestANewInstanceLoadsOneValueOfAKind(t *testing.T) {
	w := worldOfSales(t)
	first := newProgram(t, w, poolWith(w, inUTC), client.Options{})
	days := first.cacheOf(dayOfSale)
	for id := 1; id <= 20; id++ {
		first.awaitCached(days, id, "2030-01-01")
	}
	second := newProgram(t, w, poolWith(w, inUTC+"&application_name=second"), client.Options{})
	all, err := second.cacheOf(dayOfSale).GetMany(t.Context(), []int{1, 2, 3, 4, 5})
	require.NoError(t, err)
	require.Len(t, all, 5)
	require.EqualValues(t, 1, second.loads.Load())
	for id := range all { // the one load may have been too early to be cached
		second.kinds = 0
		second.awaitCached(second.cacheOf(dayOfSale), id, "2030-01-01")
	}
	loads := second.loads.Load()
	for id := 2; id <= 20; id++ {
		second.kinds = 0 // as a program that makes its cache for each request
		require.True(t, second.isCached(second.cacheOf(dayOfSale), id, "2030-01-01"))
	}
	require.Equal(t, loads, second.loads.Load())
}

// Q39: 1 One client has a kind on two pools. 2 Their readers miss together. 3 They share a load.
func TestSchedule_Q39_NoLoadFromAnotherSession(t *testing.T) {
	w := worldOfSales(t)
	p := newProgram(t, w, poolWith(w, inUTC), client.Options{})
	var wrong atomic.Int64
	var readers sync.WaitGroup
	tokyo := sqlcache.Postgres(p.c, poolWith(w, inTokyo), sqlcache.Options{})
	for db, want := range map[*sqlcache.DB]string{p.db: "2030-01-01", tokyo: "2030-01-02"} {
		days := cache.New(p.c, "day", sqlcache.Load(db, func(ctx context.Context, q sqlcache.Conn, id int) (string, error) {
			time.Sleep(5 * time.Millisecond)
			return textOf(ctx, q, dayOfSale, id)
		}))
		for range 4 {
			readers.Go(func() {
				for id := 1; id <= 20; id++ {
					if got, err := days.Get(t.Context(), id); err != nil || got != want {
						wrong.Add(1)
					}
				}
			})
		}
	}
	readers.Wait()
	require.Zero(t, wrong.Load())
}

func TestProgramsWithOtherSessionsBothKeepTheirHits(t *testing.T) {
	w := worldOfSales(t)
	wants := []string{"2030-01-01", "2030-01-02", "1999-09-09"}
	var programs []*program
	var days []*cache.Cache[int, string]
	for i, settings := range []string{inUTC, inTokyo, inUTC + "&search_path=other"} {
		p := newProgram(t, w, poolWith(w, settings), client.Options{})
		programs, days = append(programs, p), append(days, p.cacheOf(dayOfSale))
		p.awaitCached(days[i], 1, wants[i])
	}
	for i, p := range programs {
		loads := p.loads.Load()
		require.True(t, p.isCached(days[i], 1, wants[i]))
		require.Equal(t, loads, p.loads.Load())
	}
	w.Exec("UPDATE sale SET at = at + '1 day'")
	programs[1].wait()
	programs[1].awaitCached(days[1], 1, "2030-01-03")
}
