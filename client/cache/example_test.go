package cache_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

type Product struct {
	ID       int64
	Category string
	Cents    int64
}

// openShop starts a server and opens a database for an example. A real program has both.
func openShop() (fence *sqlfence.Fence, c *client.Client, done func()) {
	dir, err := os.MkdirTemp("", "leasecache-example-")
	check(err)
	n, err := testnode.StartIn(dir)
	check(err)
	db, err := sql.Open("sqlite", filepath.Join(dir, "shop.db")+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(5000)")
	check(err)
	_, err = db.Exec(`CREATE TABLE product (tenant TEXT DEFAULT '', id INTEGER, category TEXT, cents INTEGER);
		INSERT INTO product (id, category, cents) VALUES (7, 'office', 120), (8, 'office', 90), (9, 'garden', 800);
		INSERT INTO product VALUES ('acme', 1000, 'music', 99)`)
	check(err)
	fence = sqlfence.SQLite(db, sqlfence.Options{})
	c, err = client.New(client.Options{Addr: n.Addr, Fencer: fence})
	check(err)
	cluster, err := c.Cluster(context.Background())
	check(err)
	check(fence.Install(context.Background(), cluster.ID, cluster.Shards))
	return fence, c, func() {
		check(errors.Join(c.Close(), db.Close(), n.Stop(), os.RemoveAll(dir)))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// selectProducts is what sqlx, GORM or pgx.CollectRows do for a real program.
func selectProducts(ctx context.Context, tx sqlfence.Conn, where string, arg any) (list []Product, err error) {
	if ids, ok := arg.([]int64); ok {
		text, err := json.Marshal(ids)
		check(err)
		arg = string(text)
	}
	rows, err := tx.QueryContext(ctx, "SELECT id, category, cents FROM product WHERE "+where, arg)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var p Product
		if err := rows.Scan(&p.ID, &p.Category, &p.Cents); err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, rows.Err()
}

// Values live for ten minutes, so a write that bypasses the cache, such as an UPDATE in psql, is seen after that time at the latest.
func ExampleNew() {
	fence, c, done := openShop()
	defer done()
	ctx := context.Background()

	products := cache.New(c, "product", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int64) (p Product, err error) {
		err = tx.QueryRowContext(ctx, "SELECT id, cents FROM product WHERE id = $1", id).Scan(&p.ID, &p.Cents)
		return p, err
	}))
	p, err := products.Get(ctx, 7)

	fmt.Println(p.Cents, err)
	_, err = products.Get(ctx, 1)
	fmt.Println(errors.Is(err, cache.ErrNotFound))
	// Output:
	// 120 <nil>
	// true
}

func ExampleNewBatch() {
	fence, c, done := openShop()
	defer done()
	ctx := context.Background()

	products := cache.NewBatch(c, "product", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, ids []int64) (map[int64]Product, error) {
		list, err := selectProducts(ctx, tx, "id IN (SELECT value FROM json_each($1))", ids)
		return cache.ByID(list, func(p Product) int64 { return p.ID }), err
	}))
	found, err := products.GetMany(ctx, []int64{7, 8, 9, 10})

	fmt.Println(found, err)
	// Output:
	// map[7:{7 office 120} 8:{8 office 90} 9:{9 garden 800}] <nil>
}

func ExampleCache_Tagged() {
	fence, c, done := openShop()
	defer done()
	ctx := context.Background()
	products := cache.New(c, "product", func(context.Context, int64) (p Product, err error) { return p, cache.ErrNotFound })

	lists := cache.New(c, "list", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, category string) ([]Product, error) {
		return selectProducts(ctx, tx, "category = $1", category)
	})).Tagged(func(category string, _ []Product) []string { return []string{"category:" + category} })
	list, err := lists.Get(ctx, "office")
	fmt.Println(list, err)
	err = products.Update(ctx, 7, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		return setPrice(ctx, tx, 7, 130)
	}), products.Tag("category:office"))

	fmt.Println(err)
	list, err = lists.Get(ctx, "office")
	fmt.Println(list, err)
	// Output:
	// [{7 office 120} {8 office 90}] <nil>
	// <nil>
	// [{7 office 130} {8 office 90}] <nil>
}

func setPrice(ctx context.Context, tx sqlfence.Conn, id, cents int64) error {
	_, err := tx.ExecContext(ctx, "UPDATE product SET cents = $1 WHERE id = $2", cents, id)
	return err
}

func ExampleCache_Tenant() {
	fence, c, done := openShop()
	defer done()
	ctx := context.Background()

	products := cache.New(c, "product", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int64) (p Product, err error) {
		err = tx.QueryRowContext(ctx, "SELECT cents FROM product WHERE tenant = $1 AND id = $2", cache.TenantOf(ctx), id).Scan(&p.Cents)
		return p, err
	}))
	p, err := products.Tenant("acme").Get(ctx, 1000)

	fmt.Println(p.Cents, err)
	// Output:
	// 99 <nil>
}
