//go:build !nosqlite

// `make test` sets this tag, because SQLite takes long to compile.

package client_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// Values that are never old: cache.New with sqlfence.Load and Fence.Write.
func Example() {
	stop := exampleServer()
	defer stop()
	db, done := exampleDatabase()
	defer done()
	ctx := context.Background()

	fence := sqlfence.SQLite(db, sqlfence.Options{})
	c, err := client.New(client.Options{Addr: exampleAddr, Fencer: fence})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// Once, when the application is installed.
	cluster, err := c.Cluster(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if err := fence.Install(ctx, cluster.ID, cluster.Shards); err != nil {
		log.Fatal(err)
	}

	// After a miss, the cache calls this loader in a transaction with a new snapshot.
	prices := cache.New(c, "price", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int64) (price int64, err error) {
		err = tx.QueryRowContext(ctx, "SELECT price FROM product WHERE id = ?", id).Scan(&price)
		return price, err
	}))
	fmt.Println(prices.Get(ctx, 1))

	// Once this write is committed, no reader gets the old price.
	fmt.Println(prices.Update(ctx, 1, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		_, err := tx.ExecContext(ctx, "UPDATE product SET price = price + 30 WHERE id = 1")
		return err
	})))
	fmt.Println(prices.Get(ctx, 1))

	_, err = prices.Get(ctx, 2)
	fmt.Println(err)
	// Output:
	// 120 <nil>
	// <nil>
	// 150 <nil>
	// leasecache: not found
}

func exampleDatabase() (*sql.DB, func()) {
	dir, err := os.MkdirTemp("", "leasecache-example-")
	if err != nil {
		log.Fatal(err)
	}
	db, err := sql.Open("sqlite", filepath.Join(dir, "shop.db")+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(5000)")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := db.Exec(`CREATE TABLE product (id INTEGER PRIMARY KEY, name TEXT, price INTEGER);
		INSERT INTO product VALUES (1, 'pencil', 120)`); err != nil {
		log.Fatal(err)
	}
	return db, func() {
		if err := errors.Join(db.Close(), os.RemoveAll(dir)); err != nil {
			log.Fatal(err)
		}
	}
}
