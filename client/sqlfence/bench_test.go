package sqlfence_test

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// BenchmarkWrite writes a row in its own transaction, without and with the fence, on each database. The server runs on
// this machine, and PostgreSQL does not wait for the disk. docs/reference/benchmarks.md has the cost of a durable update with the
// cache (H10j).
func BenchmarkWrite(b *testing.B) {
	b.Run("sqlite", func(b *testing.B) {
		benchmarkWrite(b, "sqlite", filepath.Join(b.TempDir(), "source.db")+"?_pragma=journal_mode(WAL)&_txlock=immediate", sqlfence.SQLite)
	})
	b.Run("pgx", func(b *testing.B) {
		if dsn, ok := database.Postgres.DSN(b); ok {
			benchmarkWrite(b, "pgx", dsn, sqlfence.Postgres)
		}
	})
	b.Run("pq", func(b *testing.B) {
		if dsn, ok := database.Postgres.DSN(b); ok {
			benchmarkWrite(b, "postgres", dsn, sqlfence.Postgres)
		}
	})
	b.Run("mariadb", func(b *testing.B) {
		if database.MariaDB.Wanted(b) {
			benchmarkWrite(b, "mysql", database.MariaDB.New(b).DSN(""), sqlfence.MySQL)
		}
	})
}

func benchmarkWrite(b *testing.B, driver, dsn string, open func(*sql.DB, sqlfence.Options) *sqlfence.Fence) {
	ctx := context.Background()
	db, err := sql.Open(driver, dsn)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, db.Close()) })
	for _, q := range []string{"CREATE TABLE things (k varchar(20) PRIMARY KEY, n integer NOT NULL)", "INSERT INTO things VALUES ('k', 0)"} {
		_, err := db.Exec(q)
		require.NoError(b, err)
	}
	fence := open(db, sqlfence.Options{})
	require.NoError(b, fence.Install(ctx, cluster, 1024))
	write := func(tx sqlfence.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE things SET n = n + 1 WHERE k = 'k'")
		return err
	}
	in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: cluster, Shard: 3})
	require.NoError(b, err)
	b.Run("bare", func(b *testing.B) {
		for b.Loop() {
			tx, err := db.BeginTx(ctx, nil)
			if err == nil {
				err = write(tx)
			}
			if err == nil {
				err = tx.Commit()
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("fenced", func(b *testing.B) {
		for b.Loop() {
			if err := fence.InTx(ctx, in, write); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("fence", func(b *testing.B) {
		for token := uint64(1); b.Loop(); token++ {
			if err := fence.Fence(ctx, cluster, 4, token); err != nil {
				b.Fatal(err)
			}
		}
	})
}
