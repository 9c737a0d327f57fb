package main

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// fixture is the page's shop with a new cache and new tables.
type fixture struct {
	shop
	*testing.T
	server *clienttest.Cache
	db     *sql.DB // for writes that bypass the cache
}

// onEachDatabase runs a test on SQLite, and on PostgreSQL if there is one.
func onEachDatabase(t *testing.T, test func(ctx context.Context, f *fixture)) {
	run := func(driver, dsn, serial string, newFence func(*sql.DB, sqlfence.Options) *sqlfence.Fence) {
		t.Run(driver, func(t *testing.T) {
			db, err := sql.Open(driver, dsn)
			require.NoError(t, err)
			defer db.Close()
			f := &fixture{T: t, server: clienttest.Start(t), db: db}
			f.exec("DROP TABLE IF EXISTS product")
			f.exec("CREATE TABLE product (id " + serial + " PRIMARY KEY, name text, category text, cents bigint)")
			f.exec("INSERT INTO product (name, category, cents) VALUES ('pencil', 'office', 120)")
			fence := newFence(db, sqlfence.Options{})
			c := f.server.Client(client.Options{Fencer: fence, RequestTimeout: time.Minute, Intent: time.Minute})
			f.shop = newShop(c, fence)
			test(t.Context(), f)
		})
	}
	file := filepath.Join(t.TempDir(), "shop.db")
	run("sqlite", file+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(5000)", "integer", sqlfence.SQLite)
	if dsn := os.Getenv("DATABASE_URL"); dsn != "" {
		run("pgx", dsn, "serial", sqlfence.Postgres)
	}
}

func (f *fixture) exec(statements string) {
	f.Helper()
	_, err := f.db.Exec(statements)
	require.NoError(f, err)
}

func (f *fixture) requirePrice(id, cents int64) {
	f.Helper()
	p, err := f.products.Get(f.Context(), id)
	require.NoError(f, err)
	require.Equal(f, cents, p.Cents)
}

func (f *fixture) requireList(category string, want ...int64) {
	f.Helper()
	ids, err := f.lists.Get(f.Context(), category)
	require.NoError(f, err)
	require.Equal(f, want, ids)
}

func (f *fixture) requireExists(id int64, want bool) {
	f.Helper()
	_, err := f.products.Get(f.Context(), id)
	if want {
		require.NoError(f, err)
	} else {
		require.ErrorIs(f, err, cache.ErrNotFound)
	}
}

func TestUpdateReplacesTheValue(t *testing.T) {
	onEachDatabase(t, func(ctx context.Context, f *fixture) {
		f.shop = newTestShop(f.T, f.fence)
		f.requirePrice(1, 120)
		require.NoError(f, f.changeProduct(ctx, 1, 130, "office"))
		f.requirePrice(1, 130)
	})
}

func TestRowAndItsList(t *testing.T) {
	onEachDatabase(t, func(ctx context.Context, f *fixture) {
		f.requireList("office", 1)
		f.requireExists(2, false)
		id, err := f.addProduct(ctx, Product{"ruler", "office", 90})
		require.NoError(f, err)
		require.EqualValues(f, 2, id)
		f.requireList("office", 1, 2)
		f.requireExists(2, true)
	})
}

func TestRowMovesToAnotherList(t *testing.T) {
	onEachDatabase(t, func(ctx context.Context, f *fixture) {
		f.requirePrice(1, 120)
		f.requireList("office", 1)
		f.requireList("art")
		require.NoError(f, f.changeProduct(ctx, 1, 130, "art"))
		f.requirePrice(1, 130)
		f.requireList("office")
		f.requireList("art", 1)
		require.ErrorIs(f, f.changeProduct(ctx, 9, 130, "art"), cache.ErrNotFound)
	})
}

func TestBulkJob(t *testing.T) {
	onEachDatabase(t, func(ctx context.Context, f *fixture) {
		f.db.SetMaxOpenConns(8)
		for range 7 {
			f.exec("INSERT INTO product (name, category, cents) SELECT name, category, cents FROM product")
		}
		prices := make(map[int64]int64)
		for id := int64(1); id <= 128; id++ {
			f.requirePrice(id, 120)
			prices[id] = 1000 + id
		}
		var job errgroup.Group
		job.Go(func() error { return f.setPrices(ctx, prices) })
		f.requireExists(129, false) // a miss beside the job
		require.NoError(f, job.Wait())
		for id, cents := range prices {
			f.requirePrice(id, cents)
		}
	})
}

func TestWriteByAnotherProgram(t *testing.T) {
	onEachDatabase(t, func(ctx context.Context, f *fixture) {
		f.requirePrice(1, 120)
		f.exec("UPDATE product SET cents = 130")
		f.requirePrice(1, 120)
		require.NoError(f, f.products.Invalidate(ctx, 1))
		f.requirePrice(1, 130)

		f.exec("UPDATE product SET cents = 140")
		f.requirePrice(1, 130)
		f.server.Advance(10*time.Minute + time.Second)
		f.requirePrice(1, 140)
	})
}

func TestShownStockIsYoung(t *testing.T) {
	now := func(context.Context, int64) (int64, error) { return time.Now().UnixNano(), nil }
	shown := newShownStock(clienttest.Start(t).Client(client.Options{}), now)
	reads, firstSeen := 0, map[int64]time.Time{}
	for len(firstSeen) < 10 {
		began := time.Now()
		value, err := shown.Get(t.Context(), 1)
		require.NoError(t, err)
		if reads++; firstSeen[value].IsZero() {
			firstSeen[value] = time.Now()
		}
		require.LessOrEqual(t, began.Sub(firstSeen[value]).Milliseconds(), int64(100))
	}
	require.Greater(t, reads, len(firstSeen))
}

// failures counts the failed checks of a test that is meant to fail.
type failures int

func (n *failures) Errorf(string, ...any) { *n++ }
func (n *failures) FailNow()              {}

func TestAForgottenKeyIsFound(t *testing.T) {
	onEachDatabase(t, func(ctx context.Context, f *fixture) {
		load := sqlfence.QueryList[string](f.fence, "SELECT id FROM product WHERE category = $1 ORDER BY id", sqlfence.RowTo[int64])
		right := func() { require.NoError(f, f.changeProduct(ctx, 1, 120, "art")) }
		requireFreshAfter(f, right, f.lists, load, "office")

		forgetsTheLists := func() {
			require.NoError(f, f.products.Update(ctx, 1, f.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
				_, err := tx.ExecContext(ctx, "UPDATE product SET category = 'office'")
				return err
			})))
		}
		var failed failures
		requireFreshAfter(&failed, forgetsTheLists, f.lists, load, "art")
		require.NotZero(f, failed)
	})
}

func TestTheManager(t *testing.T) {
	onEachDatabase(t, func(ctx context.Context, f *fixture) {
		c := f.server.Client(client.Options{Fencer: f.fence, RequestTimeout: time.Minute, Intent: time.Minute})
		s := newShop(c, f.fence)
		setPrice := func(cents int64, result error) error {
			return inTx(ctx, c, f.fence, func(ctx context.Context) error {
				err := inTx(ctx, c, f.fence, func(ctx context.Context) error { return s.setPrice(ctx, 1, cents) })
				f.requirePrice(1, 120) // a reader before the commit
				return errors.Join(err, result)
			})
		}
		refused := errors.New("refused")
		require.ErrorIs(f, setPrice(125, refused), refused)
		f.requirePrice(1, 120)
		require.NoError(f, setPrice(130, nil))
		f.requirePrice(1, 130)
		_, err := s.products.Get(ctx, 9)
		require.ErrorIs(f, err, cache.ErrNotFound)

		f.server.SetFaults(clienttest.Faults{Away: true})
		require.NoError(f, inTx(ctx, c, f.fence, func(ctx context.Context) error {
			_, err := ctx.Value(txKey{}).(sqlfence.Conn).ExecContext(ctx, "UPDATE product SET category = 'art'")
			return err
		}))
		f.requireList("art", 1)
	})
}
