package integration

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bradfitz/gomemcache/memcache"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

const (
	createPrices = "CREATE TABLE price AS SELECT 7 AS id, 100 AS cents"
	selectPrice  = "SELECT cents FROM price WHERE id = $1"
	raisePrice   = "UPDATE price SET cents = cents + 1 WHERE id = $1"
)

type step = func(context.Context) error

// driverWays are the ways to read and write the price 7 with one driver.
type driverWays struct {
	fence           client.Fencer
	bareRead        step
	bareTransaction step
	query, load     func(context.Context, int) (int, error)
	write           func(then step) client.WriteFunc
	exec            client.WriteFunc // nil if the fence has none
}

func waysOfSQL(b *testing.B, kind *database.Kind, driver string) driverWays {
	dsn, ok := kind.DSN(b)
	if !ok {
		b.SkipNow()
	}
	db, err := sql.Open(driver, dsn)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, db.Close()) })
	_, err = db.Exec(createPrices)
	require.NoError(b, err)
	newFence, parameter := sqlfence.Postgres, "$1"
	if driver == "mysql" {
		newFence, parameter = sqlfence.MySQL, "?"
	}
	fence := newFence(db, sqlfence.Options{})
	query, update := strings.Replace(selectPrice, "$1", parameter, 1), strings.Replace(raisePrice, "$1", parameter, 1)
	return driverWays{
		fence:    fence,
		bareRead: func(ctx context.Context) error { return db.QueryRowContext(ctx, query, 7).Scan(new(int)) },
		bareTransaction: func(ctx context.Context) error {
			tx, err := db.BeginTx(ctx, nil)
			if err != nil {
				return err
			}
			_, err = tx.ExecContext(ctx, update, 7)
			return errors.Join(err, tx.Commit())
		},
		query: sqlfence.Query[int](fence, query, sqlfence.RowTo[int]),
		load: sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int) (cents int, err error) {
			err = tx.QueryRowContext(ctx, query, id).Scan(&cents)
			return cents, err
		}),
		write: func(then step) client.WriteFunc {
			return fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
				_, err := tx.ExecContext(ctx, update, 7)
				return errors.Join(err, then(ctx))
			})
		},
	}
}

func waysOfPgx(b *testing.B) driverWays {
	dsn, ok := database.Postgres.DSN(b)
	if !ok {
		b.SkipNow()
	}
	pool, err := pgxpool.New(b.Context(), dsn)
	require.NoError(b, err)
	b.Cleanup(pool.Close)
	_, err = pool.Exec(b.Context(), createPrices)
	require.NoError(b, err)
	fence := pgxfence.New(pool, sqlfence.Options{})
	raise := func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, raisePrice, 7)
		return err
	}
	return driverWays{
		fence:    fence,
		bareRead: func(ctx context.Context) error { return pool.QueryRow(ctx, selectPrice, 7).Scan(new(int)) },
		bareTransaction: func(ctx context.Context) error {
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return raise(ctx, tx) })
		},
		query: pgxfence.Query[int](fence, selectPrice, pgx.RowTo[int]),
		load: pgxfence.Load(fence, func(ctx context.Context, tx pgx.Tx, id int) (cents int, err error) {
			err = tx.QueryRow(ctx, selectPrice, id).Scan(&cents)
			return cents, err
		}),
		write: func(then step) client.WriteFunc {
			return fence.Write(func(ctx context.Context, tx pgx.Tx) error { return errors.Join(raise(ctx, tx), then(ctx)) })
		},
		exec: fence.Exec(raisePrice, 7),
	}
}

// BenchmarkDrivers divides the median time of a miss and of an update by that of one request to the cache. With the long delay of
// `make netbench`, that counts the round trips that follow one another.
func BenchmarkDrivers(b *testing.B) {
	countTrips(b, "pgx", waysOfSQL(b, database.Postgres, "pgx"))
	countTrips(b, "lib/pq", waysOfSQL(b, database.Postgres, "postgres"))
	countTrips(b, "MySQL's driver", waysOfSQL(b, database.MariaDB, "mysql"))
	countTrips(b, "pgxfence", waysOfPgx(b))
}

func countTrips(b *testing.B, driver string, ways driverWays) {
	server := clienttest.Start(b)
	server.Client(client.Options{Fencer: ways.fence}) // installs the fence; its own connections have no delay
	c, err := client.New(client.Options{Addr: server.Addr(), Fencer: ways.fence})
	require.NoError(b, err)
	defer c.Close()
	plain := memcache.New(server.Addr())
	defer plain.Close()
	plain.Timeout = time.Minute
	queried, loaded := cache.New(c, "queried", ways.query), cache.New(c, "loaded", ways.load)
	nothing := func(context.Context) error { return nil }
	announce := func(ctx context.Context) error { return loaded.Announce(ctx, 7) }
	get := func(from *cache.Cache[int, int]) step {
		return func(ctx context.Context) error { _, err := from.Get(ctx, 7); return err }
	}
	empty := func(ctx context.Context) error { return c.Invalidate(ctx, "aside", queried.Key(7), loaded.Key(7)) }
	oneTrip := func(ctx context.Context) error { _, err := c.Peek(ctx, "nothing"); return err }
	type operation struct {
		name string
		run  step
	}
	operations := []operation{
		{"a miss, cache-aside", func(ctx context.Context) error {
			if _, err := plain.Get("aside"); !errors.Is(err, memcache.ErrCacheMiss) {
				return errors.Join(errors.New("no miss"), err)
			}
			return errors.Join(ways.bareRead(ctx), plain.Set(&memcache.Item{Key: "aside", Value: []byte("100")}))
		}},
		{"a miss with Query", get(queried)},
		{"a miss with Load", get(loaded)},
		{"a transaction and a delete, cache-aside", func(ctx context.Context) error {
			err := ways.bareTransaction(ctx)
			_ = plain.Delete("aside") // it is a miss
			return err
		}},
		{"Update", func(ctx context.Context) error { return queried.Update(ctx, 7, ways.write(nothing)) }},
		{"Update that also announces a key", func(ctx context.Context) error { return queried.Update(ctx, 7, ways.write(announce)) }},
		{"a manager's Update, which only announces", func(ctx context.Context) error {
			return c.Update(ctx, nil, ways.write(announce), client.MayAnnounce())
		}},
	}
	if ways.exec != nil {
		operations = append(operations, operation{"Update with Exec", func(ctx context.Context) error { return queried.Update(ctx, 7, ways.exec) }})
	}
	for _, o := range operations {
		b.Run(driver+": "+o.name, func(b *testing.B) {
			timeOf := func(run step) time.Duration {
				began := time.Now()
				require.NoError(b, run(b.Context()))
				return time.Since(began)
			}
			var times, trips []time.Duration
			for b.Loop() {
				require.NoError(b, empty(b.Context()))
				trips = append(trips, timeOf(oneTrip))
				times = append(times, timeOf(o.run))
			}
			b.ReportMetric(median(times)/median(trips), "trips")
			b.ReportMetric(0, "ns/op")
		})
	}
}

func median(times []time.Duration) float64 {
	slices.Sort(times)
	return times[len(times)/2].Seconds()
}
