package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// Values that are never old: cache.New with sqlfence.Load and Fence.Write.
//
// Values expire after ten minutes, which limits how long readers miss a write that bypasses the client.
func Example() {
	db, addr, done := startShop()
	defer done()
	ctx := context.Background()

	fence := sqlfence.SQLite(db, sqlfence.Options{}) // or Postgres, or MySQL
	c, err := client.New(client.Options{Addr: addr, Fencer: fence, RequestTimeout: time.Minute})
	exitOn(err)
	defer c.Close()
	cluster, err := c.Cluster(ctx)
	exitOn(err)
	exitOn(fence.Install(ctx, cluster.ID, cluster.Shards)) // once, or at every start

	prices := cache.New(c, "price", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int64) (cents int64, err error) {
		fmt.Println("loading", id)
		err = tx.QueryRowContext(ctx, "SELECT cents FROM product WHERE id = ?", id).Scan(&cents)
		return cents, err
	}))
	fmt.Println(prices.Get(ctx, 7))
	fmt.Println(prices.Get(ctx, 7)) // from the cache

	exitOn(prices.Update(ctx, 7, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		_, err := tx.ExecContext(ctx, "UPDATE product SET cents = 150 WHERE id = 7")
		return err
	})))
	fmt.Println(prices.Get(ctx, 7))
	// Output:
	// loading 7
	// 120 <nil>
	// 120 <nil>
	// loading 7
	// 150 <nil>
}

// A value may come from several queries. They all read the same snapshot.
func ExampleLoad() {
	_, fence, c, done := openShop()
	defer done()

	type Offer struct{ Cents, Cheaper int64 }
	offers := cache.New(c, "offer", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int64) (o Offer, err error) {
		if err := tx.QueryRowContext(ctx, "SELECT cents FROM product WHERE id = ?", id).Scan(&o.Cents); err != nil {
			return o, err // sql.ErrNoRows becomes cache.ErrNotFound
		}
		err = tx.QueryRowContext(ctx, "SELECT count(*) FROM product WHERE cents < ?", o.Cents).Scan(&o.Cheaper)
		return o, err
	}))
	fmt.Println(offers.Get(context.Background(), 7))
	_, err := offers.Get(context.Background(), 1)
	fmt.Println(errors.Is(err, cache.ErrNotFound))
	// Output:
	// {120 1} <nil>
	// true
}

// An error of the function rolls the transaction back.
func ExampleFence_Write() {
	_, fence, c, done := openShop()
	defer done()
	ctx := context.Background()
	prices := cache.New(c, "price", sqlfence.Load(fence, loadPrice))

	errTooCheap := errors.New("the price would fall below 50 cents")
	for range 2 {
		err := prices.Update(ctx, 7, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
			var cents int64
			err := tx.QueryRowContext(ctx, "UPDATE product SET cents = cents - 40 WHERE id = 7 RETURNING cents").Scan(&cents)
			if err == nil && cents < 50 {
				return errTooCheap
			}
			return err
		}))
		fmt.Println(client.OutcomeOf(err), errors.Is(err, errTooCheap))
		fmt.Println(prices.Get(ctx, 7))
	}
	// Output:
	// committed false
	// 80 <nil>
	// rolled back true
	// 80 <nil>
}

// A write that changes several values names all their keys in the client's Update.
func ExampleFence_Write_severalKeys() {
	_, fence, c, done := openShop()
	defer done()
	ctx := context.Background()
	prices := cache.New(c, "price", sqlfence.Load(fence, loadPrice))
	fmt.Println(prices.GetMany(ctx, []int64{7, 8}))

	exitOn(c.Update(ctx, []string{prices.Key(7), prices.Key(8)}, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		_, err := tx.ExecContext(ctx, "UPDATE product SET cents = cents * 2 WHERE id IN (7, 8)")
		return err
	})))
	fmt.Println(prices.GetMany(ctx, []int64{7, 8}))
	// Output:
	// map[7:120 8:90] <nil>
	// map[7:240 8:180] <nil>
}

// WriteTx takes the method that begins a transaction. Here it is that of database/sql; sqlx, bun and ent have their own.
func ExampleWriteTx() {
	db, fence, c, done := openShop()
	defer done()
	ctx := context.Background()
	prices := cache.New(c, "price", sqlfence.Load(fence, loadPrice))
	fmt.Println(prices.Get(ctx, 7))

	exitOn(prices.Update(ctx, 7, sqlfence.WriteTx(fence, db.BeginTx, func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE product SET cents = 150 WHERE id = 7")
		return err
	})))
	fmt.Println(prices.Get(ctx, 7))
	// Output:
	// 120 <nil>
	// 150 <nil>
}

// With WriteVia, an ORM or a middleware begins and commits the transaction. Here the function does so itself.
func ExampleFence_WriteVia() {
	db, fence, c, done := openShop()
	defer done()
	ctx := context.Background()
	prices := cache.New(c, "price", sqlfence.Load(fence, loadPrice))
	fmt.Println(prices.Get(ctx, 7))

	exitOn(prices.Update(ctx, 7, fence.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := check(tx, func() error {
			_, err := tx.ExecContext(ctx, "UPDATE product SET cents = 150 WHERE id = 7")
			return err
		}); err != nil {
			return err
		}
		return tx.Commit()
	})))
	fmt.Println(prices.Get(ctx, 7))
	// Output:
	// 120 <nil>
	// 150 <nil>
}

func loadPrice(ctx context.Context, tx sqlfence.Conn, id int64) (cents int64, err error) {
	err = tx.QueryRowContext(ctx, "SELECT cents FROM product WHERE id = ?", id).Scan(&cents)
	return cents, err
}

// startShop creates a temporary database and starts a server. A real program has both already.
func startShop() (db *sql.DB, addr string, done func()) {
	dir, err := os.MkdirTemp("", "leasecache-example-")
	exitOn(err)
	n, err := testnode.StartIn(dir)
	exitOn(err)
	db, err = sql.Open("sqlite", filepath.Join(dir, "shop.db")+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(5000)")
	exitOn(err)
	_, err = db.Exec("CREATE TABLE product (id INTEGER PRIMARY KEY, cents INTEGER); INSERT INTO product VALUES (7, 120), (8, 90)")
	exitOn(err)
	return db, n.Addr, func() { exitOn(errors.Join(db.Close(), n.Stop(), os.RemoveAll(dir))) }
}

// openShop is startShop, followed by the first steps of the package's example.
func openShop() (db *sql.DB, fence *sqlfence.Fence, c *client.Client, done func()) {
	db, addr, stop := startShop()
	fence = sqlfence.SQLite(db, sqlfence.Options{})
	c, err := client.New(client.Options{Addr: addr, Fencer: fence, DialTimeout: time.Minute, RequestTimeout: time.Minute})
	exitOn(err)
	cluster, err := c.Cluster(context.Background())
	exitOn(err)
	exitOn(fence.Install(context.Background(), cluster.ID, cluster.Shards))
	return db, fence, c, func() {
		exitOn(c.Close())
		stop()
	}
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
