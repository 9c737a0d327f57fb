package client_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// The examples use a temporary server and database. A real program has both already.
var exampleAddr string

func exampleShop() (*sql.DB, func()) {
	dir, err := os.MkdirTemp("", "leasecache-example-")
	if err != nil {
		log.Fatal(err)
	}
	n, err := testnode.StartIn(dir)
	if err != nil {
		log.Fatal(err)
	}
	exampleAddr = n.Addr
	db, err := sql.Open("sqlite", filepath.Join(dir, "shop.db")+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(5000)")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := db.Exec(`CREATE TABLE product (id INTEGER PRIMARY KEY, name TEXT, price INTEGER);
		INSERT INTO product VALUES (1, 'pencil', 120)`); err != nil {
		log.Fatal(err)
	}
	return db, func() {
		if err := errors.Join(db.Close(), n.Stop(), os.RemoveAll(dir)); err != nil {
			log.Fatal(err)
		}
	}
}

// Values that are never old: cache.New with sqlfence.Load and Fence.Write.
func Example() {
	db, done := exampleShop()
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

// A slow reader cannot store a value that a writer has invalidated meanwhile.
func ExampleClient_SetIfLeaseValid() {
	_, done := exampleShop()
	defer done()
	ctx := context.Background()
	c, err := client.New(client.Options{Addr: exampleAddr, TTL: time.Hour}) // for writes that bypass the client
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// A reader misses, gets the lease, and reads the price 120 from the database.
	slow, err := c.GetWithLease(ctx, "price:1", client.LeaseOptions{})
	fmt.Println(slow.Status, err)

	// A writer commits the price 150. Its invalidation voids the lease.
	fmt.Println(c.Invalidate(ctx, "price:1"))

	// So the cache rejects the old price.
	err = c.SetIfLeaseValid(ctx, "price:1", []byte("120"), slow.Lease, client.FillOptions{TTL: time.Hour})
	fmt.Println("rejected:", errors.Is(err, client.ErrRefused))

	// The next reader gets a new lease, and stores the new price.
	next, err := c.GetWithLease(ctx, "price:1", client.LeaseOptions{})
	fmt.Println(next.Status, err)
	fmt.Println(c.SetIfLeaseValid(ctx, "price:1", []byte("150"), next.Lease, client.FillOptions{TTL: time.Hour}))
	last, err := c.GetWithLease(ctx, "price:1", client.LeaseOptions{})
	fmt.Println(last.Status, string(last.Value), err)
	// Output:
	// leased <nil>
	// <nil>
	// rejected: true
	// leased <nil>
	// <nil>
	// hit 150 <nil>
}

func ExampleClient_Invalidate() {
	_, done := exampleShop()
	defer done()
	ctx := context.Background()
	c, err := client.New(client.Options{Addr: exampleAddr, TTL: time.Hour}) // for writes that bypass the client
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	name := "pencil"
	load := func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte(name)}, nil }
	v, err := c.Get(ctx, "name:1", load)
	fmt.Println(string(v.Data), err)
	name = "crayon" // the source changes …
	fmt.Println(c.Invalidate(ctx, "name:1"))
	v, err = c.Get(ctx, "name:1", load) // … and after the acknowledgement no reader gets the old name
	fmt.Println(string(v.Data), err)
	// Output:
	// pencil <nil>
	// <nil>
	// crayon <nil>
}

func ExampleClient_GetMulti() {
	_, done := exampleShop()
	defer done()
	ctx := context.Background()
	c, err := client.New(client.Options{Addr: exampleAddr, TTL: time.Hour}) // for writes that bypass the client
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	names := map[string]string{"name:1": "pencil", "name:2": "paper"}
	load := func(_ context.Context, keys []string) (map[string]client.Value, error) {
		fmt.Println("loading", keys)
		found := make(map[string]client.Value)
		for _, key := range keys {
			if name, ok := names[key]; ok {
				found[key] = client.Value{Data: []byte(name)}
			}
		}
		return found, nil
	}
	for range 2 {
		out, err := c.GetMulti(ctx, []string{"name:1", "name:2"}, load)
		fmt.Println(string(out["name:1"].Value.Data), string(out["name:2"].Value.Data), err)
	}
	// Output:
	// loading [name:1 name:2]
	// pencil paper <nil>
	// pencil paper <nil>
}
