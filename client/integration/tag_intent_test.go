package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// catalogue is a shop whose products all change at once. Readers use a few of them.
type catalogue struct {
	*shop
	committed            atomic.Int64 // the version known to be committed
	cached, reads, older atomic.Int64
}

const manyProducts, popularProducts = 20_000, 200

func newCatalogue(t *testing.T, s *shop) *catalogue {
	_, err := s.db.Exec(fmt.Sprintf(`WITH RECURSIVE n (id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM n WHERE id < %d)
		INSERT INTO product SELECT id, 1 FROM n`, manyProducts-1))
	require.NoError(t, err)
	return &catalogue{shop: s}
}

// raisePrices changes all products in one statement.
func (c *catalogue) raisePrices(ctx context.Context, in client.Intents) error {
	var version int64
	err := c.fence.InTx(ctx, in, func(tx sqlfence.Tx) error {
		res, err := tx.ExecContext(ctx, "UPDATE product SET version = version + 1")
		if err != nil {
			return err
		}
		if n, err := res.RowsAffected(); n != manyProducts {
			return fmt.Errorf("%d rows changed: %w", n, err)
		}
		return tx.QueryRowContext(ctx, "SELECT version FROM product WHERE id = 0").Scan(&version)
	})
	if err == nil {
		raise(&c.committed, version)
	}
	return err
}

// read reads popular products until ctx ends, and counts the reads that are older than what was committed before them.
func (c *catalogue) read(ctx context.Context, t *testing.T, from *client.Client) {
	for ctx.Err() == nil {
		known := c.committed.Load()
		v, err := from.Get(ctx, product(rand.IntN(popularProducts)), func(ctx context.Context, key string) (client.Value, error) {
			v, err := c.load(ctx, key)
			v.Tags = []string{"catalogue"}
			return v, err
		})
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			t.Error(err)
			return
		}
		if version, err := strconv.ParseInt(string(v.Data), 10, 64); err != nil || version < known {
			c.older.Add(1)
		}
		c.reads.Add(1)
		if v.Cached {
			c.cached.Add(1)
		}
		time.Sleep(200 * time.Microsecond) // leave the processor to the writer
	}
}

// run changes all products several times beside readers. It waits until they hit the cache again after each write.
func (c *catalogue) run(t *testing.T, write func(ctx context.Context, c *client.Client, round int) error, enough func() bool) {
	n := testnode.Start(t)
	writer := n.Client(t)
	c.install(t, writer)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute) // for a run that hangs; a busy machine takes minutes
	defer cancel()
	var readers sync.WaitGroup
	for range 4 {
		from := n.Client(t, func(o *client.Options) { o.Fencer = c.fence })
		readers.Go(func() { c.read(ctx, t, from) })
	}
	for round := 0; !enough() && !t.Failed(); round++ {
		for seen := c.cached.Load(); c.cached.Load() < seen+popularProducts; time.Sleep(time.Millisecond) {
			require.NoError(t, ctx.Err(), "nothing is cached")
		}
		if err := write(ctx, writer, round); err != nil {
			t.Error(err)
		}
	}
	cancel()
	readers.Wait()
	t.Logf("%d reads, %d of them cached, %d older than the database; updates: %+v", c.reads.Load(), c.cached.Load(), c.older.Load(), writer.Stats())
}

// One UPDATE changes 20,000 rows beside readers, under an intent on their tag. In every third write the reply to COMMIT is
// lost: the tag is in doubt until readers have fenced the database, and then they fill again.
func TestSchedule_H17_ManyRowsByTag(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) {
		t.Parallel()
		writeByTag(t, newShop(t, 0))
	})
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		dsn, ok := database.Postgres.DSN(t)
		if !ok {
			return
		}
		db, err := sql.Open("pgx", dsn)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		writeByTag(t, stockShop(t, db, sqlfence.Postgres(db, sqlfence.Options{}), 0))
	})
}

func writeByTag(t *testing.T, s *shop) {
	c := newCatalogue(t, s)
	c.run(t, func(ctx context.Context, from *client.Client, round int) error {
		lost, length := round%3 == 1, 20*time.Second
		if lost {
			length = 2 * time.Second
		}
		err := from.UpdateTags(ctx, []string{"catalogue"}, nil, func(ctx context.Context, in client.Intents) error {
			if len(in.Guards()) != 16 {
				return fmt.Errorf("%d guards", len(in.Guards()))
			}
			err := c.raisePrices(ctx, in)
			if err == nil && lost {
				err = errors.New("the reply to COMMIT was lost")
			}
			return err
		}, client.WithIntent(length))
		var unknown *client.OutcomeUnknownError
		if errors.As(err, &unknown) == lost || client.IsRolledBack(err) {
			return nil
		}
		return err
	}, func() bool { return c.committed.Load() >= 10 })
	require.Zero(t, c.older.Load())
}

// The same run finds stale values if the tag is only invalidated after the COMMIT.
func TestInvalidateTagIsTheLeaseLevel(t *testing.T) {
	t.Parallel()
	c := newCatalogue(t, newShop(t, 0))
	c.run(t, func(ctx context.Context, from *client.Client, _ int) error {
		err := from.Update(ctx, []string{"any"}, c.raisePrices, client.WithIntent(20*time.Second))
		if client.IsRolledBack(err) {
			return nil
		}
		return errors.Join(err, from.InvalidateTag(ctx, "catalogue"))
	}, func() bool { return c.older.Load() > 0 })
	require.NotZero(t, c.older.Load())
}

// TestNamespaceSeparatesTags: two applications use the same key and tag in one cluster.
func TestNamespaceSeparatesTags(t *testing.T) {
	n := testnode.Start(t)
	shop := n.Client(t, func(o *client.Options) { o.Namespace = "shop:" })
	blog := n.Client(t)
	tagged := func(context.Context, string) (client.Value, error) {
		return client.Value{Data: []byte("v"), Tags: []string{"red"}}, nil
	}
	for _, c := range []*client.Client{shop, blog} {
		v, err := c.Get(testCtx(t), "k", tagged)
		require.NoError(t, err)
		require.True(t, v.Cached)
	}
	require.NoError(t, shop.UpdateTags(testCtx(t), []string{"red"}, nil, func(ctx context.Context, _ client.Intents) error {
		res, err := shop.Peek(ctx, "k")
		require.NoError(t, err)
		require.NotEqual(t, client.Hit, res.Status, "the value is about to change")
		return nil
	}))
	res, err := blog.Peek(testCtx(t), "k")
	require.NoError(t, err)
	require.Equal(t, client.Hit, res.Status)
	res, err = shop.Peek(testCtx(t), "k")
	require.NoError(t, err)
	require.Equal(t, client.Empty, res.Status)
}
