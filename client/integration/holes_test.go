package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// Schedules that depend on the loader or the writer, with a real server and a
// real database. Where the application has to obey a rule, the test also shows what goes wrong
// without it.

// newSoldShop returns a shop with two products, and a client that can fence its database.
func newSoldShop(t *testing.T, change ...func(*client.Options)) (*testnode.Node, *shop, *client.Client) {
	n, s := testnode.Start(t), newShop(t, 2)
	c := n.Client(t, append(change, func(o *client.Options) { o.Fencer = s.fence })...)
	s.install(t, c)
	return n, s, c
}

// get reads a key, and reports whether the value is now in the cache.
func get(t *testing.T, c *client.Client, key string, load client.Loader) (string, bool) {
	t.Helper()
	v, err := c.Get(testCtx(t), key, load)
	require.NoError(t, err)
	return string(v.Data), v.Cached
}

func (s *shop) update(t *testing.T, c *client.Client, sql string, keys ...string) {
	t.Helper()
	require.NoError(t, c.Update(testCtx(t), keys, func(ctx context.Context, in client.Intents) error {
		return s.fence.InTx(ctx, in, func(tx sqlfence.Tx) error {
			_, err := tx.ExecContext(ctx, sql)
			return err
		})
	}))
}

// TestHole_A4_LaggingReplicaIsNotNoticed: the server cannot know what a replica lacks. A read
// from the primary is correct.
func TestHole_A4_LaggingReplicaIsNotNoticed(t *testing.T) {
	_, s, c := newSoldShop(t)
	copied := filepath.Join(t.TempDir(), "replica.db")
	_, err := s.db.Exec("VACUUM INTO '" + copied + "'")
	require.NoError(t, err)
	replica, err := sql.Open("sqlite", copied)
	require.NoError(t, err)
	defer func() { require.NoError(t, replica.Close()) }()
	s.update(t, c, "UPDATE product SET version = 2 WHERE id = 0", product(0))

	lagging := &shop{db: replica, fence: sqlfence.SQLite(replica, sqlfence.Options{})}
	v, cached := get(t, c, product(0), lagging.load)
	require.Equal(t, "1", v)
	require.True(t, cached, "the hole: the server cannot tell that the value is old")
	v, _ = get(t, c, product(0), fail)
	require.Equal(t, "1", v)

	require.NoError(t, c.Invalidate(testCtx(t), product(0)))
	v, cached = get(t, c, product(0), s.load)
	require.Equal(t, "2", v)
	require.True(t, cached)
}

// TestHole_A14_OwnUncommittedRowsAreNotFilled: the writer loads its own uncommitted row, and
// then rolls back.
func TestHole_A14_OwnUncommittedRowsAreNotFilled(t *testing.T) {
	_, s, c := newSoldShop(t)
	oops := errors.New("oops")
	err := c.Update(testCtx(t), []string{product(0)}, func(ctx context.Context, in client.Intents) error {
		return s.fence.InTx(ctx, in, func(tx sqlfence.Tx) error {
			_, err := tx.ExecContext(ctx, "UPDATE product SET version = 7 WHERE id = 0")
			require.NoError(t, err)
			v, cached := get(t, c, product(0), func(ctx context.Context, _ string) (v client.Value, err error) {
				return v, tx.QueryRowContext(ctx, "SELECT version FROM product WHERE id = 0").Scan(&v.Data)
			})
			require.False(t, cached, "%q is not committed", v)
			return oops
		})
	})
	require.ErrorIs(t, err, oops)
	v, cached := get(t, c, product(0), s.load)
	require.Equal(t, "1", v)
	require.True(t, cached)
}

// TestHole_A16_SeveralReadsAreOneSnapshot: a write happens between two reads of one load, whose
// value is the sum of two products. Without a snapshot, the load sees half of the write.
func TestHole_A16_SeveralReadsAreOneSnapshot(t *testing.T) {
	_, s, c := newSoldShop(t)
	const total = "total"
	both := "UPDATE product SET version = version + 10"
	half := func(ctx context.Context, q interface {
		QueryRowContext(context.Context, string, ...any) *sql.Row
	}, id int) (n int) {
		require.NoError(t, q.QueryRowContext(ctx, fmt.Sprintf("SELECT version FROM product WHERE id = %d", id)).Scan(&n))
		return n
	}
	v, cached := get(t, c, total, func(ctx context.Context, _ string) (v client.Value, err error) {
		return v, s.fence.Read(ctx, func(tx sqlfence.Tx) error {
			n := half(ctx, tx, 0)
			s.update(t, c, both, product(0), product(1), total)
			v.Data = fmt.Append(nil, n+half(ctx, tx, 1))
			return nil
		})
	})
	require.Equal(t, "2", v, "the state before the write")
	require.False(t, cached, "the write has voided the lease")

	torn := func(keys ...string) client.Loader {
		return func(ctx context.Context, _ string) (v client.Value, err error) {
			n := half(ctx, s.db, 0)
			s.update(t, c, both, keys...)
			v.Data = fmt.Append(nil, n+half(ctx, s.db, 1))
			return v, nil
		}
	}
	v, cached = get(t, c, total, torn(product(0), product(1), total))
	require.Equal(t, "32", v, "half of the write")
	require.False(t, cached, "not cached, because the writer named the key")
	v, cached = get(t, c, total, torn(product(0), product(1)))
	require.Equal(t, "52", v)
	require.True(t, cached, "the hole: no snapshot, and a writer that did not name the key")
}

// TestHole_B9_WriteThatBypassesCache, such as psql, a trigger or a job: **not answered**. The
// keys stay stale until they are invalidated.
func TestHole_B9_WriteThatBypassesCache(t *testing.T) {
	_, s, c := newSoldShop(t)
	get(t, c, product(0), s.load)
	_, err := s.db.Exec("UPDATE product SET version = 2 WHERE id = 0")
	require.NoError(t, err)
	v, _ := get(t, c, product(0), s.load)
	require.Equal(t, "1", v, "the hole")
	require.NoError(t, c.Invalidate(testCtx(t), product(0)))
	v, _ = get(t, c, product(0), s.load)
	require.Equal(t, "2", v)
}

// TestHole_C3_RestartStartsEmpty: writes during the outage of the server need no invalidation.
func TestHole_C3_RestartStartsEmpty(t *testing.T) {
	n, s, c := newSoldShop(t)
	_, cached := get(t, c, product(0), s.load)
	require.True(t, cached)
	require.NoError(t, n.Stop())
	_, err := s.db.Exec("UPDATE product SET version = 2 WHERE id = 0")
	require.NoError(t, err)
	n.Restart(t)
	v, _ := get(t, c, product(0), s.load)
	require.Equal(t, "2", v)
}

// TestHole_B10_DerivedKeys: a count of rows, and writers that do and do not name its key.
func TestHole_B10_DerivedKeys(t *testing.T) {
	_, s, c := newSoldShop(t)
	count := func(ctx context.Context, _ string) (v client.Value, err error) {
		v.Tags = []string{"products"}
		return v, s.fence.Read(ctx, func(tx sqlfence.Tx) error {
			return tx.QueryRowContext(ctx, "SELECT count(*) FROM product").Scan(&v.Data)
		})
	}
	see := func(want string) {
		t.Helper()
		v, _ := get(t, c, "count", count)
		require.Equal(t, want, v)
	}
	see("2")
	s.update(t, c, "INSERT INTO product VALUES (2, 1)", product(2), "count")
	see("3")
	s.update(t, c, "INSERT INTO product VALUES (3, 1)", product(3))
	see("3") // the hole: the writer did not name the key of the count
	require.NoError(t, c.InvalidateTag(testCtx(t), "products"))
	see("4")
}

// TestHole_B12_CacheIsDown: nothing is written, and everything can be read.
func TestHole_B12_CacheIsDown(t *testing.T) {
	n, s := testnode.Start(t), newShop(t, 1)
	c := n.Client(t, func(o *client.Options) {
		o.Fencer, o.RetryFor, o.RequestTimeout = s.fence, time.Second, time.Second
	})
	s.install(t, c)
	require.NoError(t, n.Stop())
	err := c.Update(testCtx(t), []string{product(0)}, func(context.Context, client.Intents) error {
		t.Error("called")
		return nil
	})
	require.ErrorIs(t, err, client.ErrIntentUnavailable)
	v, cached := get(t, c, product(0), s.load)
	require.Equal(t, "1", v)
	require.False(t, cached)
	n.Restart(t)
}

// TestHole_B13_WriterReadsThroughCache: the writer gets the committed value, not its own write,
// and it is not cached.
func TestHole_B13_WriterReadsThroughCache(t *testing.T) {
	_, s, c := newSoldShop(t)
	_, cached := get(t, c, product(0), s.load)
	require.True(t, cached)
	require.NoError(t, c.Update(testCtx(t), []string{product(0)}, func(ctx context.Context, in client.Intents) error {
		_, err := s.bump(ctx, in, 0, func() error {
			v, cached := get(t, c, product(0), s.load)
			require.Equal(t, "1", v)
			require.False(t, cached)
			return nil
		})
		return err
	}))
	v, _ := get(t, c, product(0), s.load)
	require.Equal(t, "2", v)
}

// TestHole_E5_InsertEndsNegativeEntry: and a load that began before the INSERT cannot fill one.
func TestHole_E5_InsertEndsNegativeEntry(t *testing.T) {
	_, s, c := newSoldShop(t, func(o *client.Options) { o.NegativeTTL = time.Hour })
	absent := func(id int, load client.Loader) {
		t.Helper()
		_, err := c.Get(testCtx(t), product(id), load)
		require.ErrorIs(t, err, client.ErrNotFound)
	}
	absent(5, s.load)
	absent(5, fail)
	s.update(t, c, "INSERT INTO product VALUES (5, 1)", product(5))
	v, _ := get(t, c, product(5), s.load)
	require.Equal(t, "1", v)

	absent(6, func(ctx context.Context, key string) (client.Value, error) {
		v, err := s.load(ctx, key)
		s.update(t, c, "INSERT INTO product VALUES (6, 1)", product(6))
		return v, err
	})
	v, _ = get(t, c, product(6), s.load)
	require.Equal(t, "1", v)
}

// TestHole_F1_TwoKeysAreNotOneSnapshot: **not promised**. Each read by itself is correct.
func TestHole_F1_TwoKeysAreNotOneSnapshot(t *testing.T) {
	_, s, c := newSoldShop(t)
	first, _ := get(t, c, product(0), s.load)
	s.update(t, c, "UPDATE product SET version = 2", product(0), product(1))
	second, _ := get(t, c, product(1), s.load)
	require.Equal(t, []string{"1", "2"}, []string{first, second})
}
