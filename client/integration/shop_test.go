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
	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// shop is a database of products, each with a version that only grows.
type shop struct {
	db    *sql.DB
	fence *sqlfence.Fence
}

func newShop(t testing.TB, products int) *shop {
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "shop.db")+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(10000)")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	// The fences of all shards queue for SQLite's one lock, which can take long on a busy machine.
	return stockShop(t, db, sqlfence.SQLite(db, sqlfence.Options{LockTimeout: time.Minute}), products)
}

func stockShop(t testing.TB, db *sql.DB, fence *sqlfence.Fence, products int) *shop {
	db.SetMaxIdleConns(20) // opening a session costs more than a read
	_, err := db.Exec("CREATE TABLE product (id integer PRIMARY KEY, version integer NOT NULL)")
	require.NoError(t, err)
	for id := range products {
		_, err := db.Exec(fmt.Sprintf("INSERT INTO product VALUES (%d, 1)", id))
		require.NoError(t, err)
	}
	return &shop{db: db, fence: fence}
}

func (s *shop) install(t testing.TB, c *client.Client) {
	cluster, err := c.Cluster(context.Background())
	require.NoError(t, err)
	require.NoError(t, s.fence.Install(context.Background(), cluster.ID, cluster.Shards))
}

func product(id int) string { return fmt.Sprintf("product:%d", id) }

// load reads a product's version in a new snapshot.
func (s *shop) load(ctx context.Context, key string) (v client.Value, err error) {
	var id int
	if _, err := fmt.Sscanf(key, "product:%d", &id); err != nil {
		return v, err
	}
	err = s.fence.Read(ctx, func(tx sqlfence.Tx) error {
		err := tx.QueryRowContext(ctx, fmt.Sprintf("SELECT version FROM product WHERE id = %d", id)).Scan(&v.Data)
		if errors.Is(err, sql.ErrNoRows) {
			return client.ErrNotFound
		}
		return err
	})
	return v, err
}

// bump increments a product's version and returns the new one. before, if not nil, runs before
// the COMMIT.
func (s *shop) bump(ctx context.Context, in client.Intents, id int, before func() error) (version int, err error) {
	err = s.fence.InTx(ctx, in, func(tx sqlfence.Tx) error {
		_, err := tx.ExecContext(ctx, fmt.Sprintf("UPDATE product SET version = version + 1 WHERE id = %d", id))
		if err == nil {
			err = tx.QueryRowContext(ctx, fmt.Sprintf("SELECT version FROM product WHERE id = %d", id)).Scan(&version)
		}
		if err == nil && before != nil {
			err = before()
		}
		return err
	})
	return version, err
}
