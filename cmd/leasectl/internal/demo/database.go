package demo

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// product is a row of the database and, as JSON, a cached value.
type product struct {
	ID      int    `json:"id"`
	Name    string `json:"name"`
	Cents   int64  `json:"cents"`
	Stock   int64  `json:"stock"`
	Version int64  `json:"version"`
}

func decode(b []byte) (p product, err error) {
	if err := json.Unmarshal(b, &p); err != nil {
		return product{}, fmt.Errorf("a cached product is not JSON: %w", err)
	}
	return p, nil
}

// productDB is a temporary database with one table of products.
type productDB struct {
	name        string // with the version, for the output
	read, write *sql.DB
	fence       *sqlfence.Fence
	fenceCosts  int           // statements of the fence in each writing transaction
	measured    time.Duration // the real round trip of a statement
	delay       time.Duration // what is missing to Delays.RoundTrip
}

const (
	createProducts = `CREATE TABLE products (id BIGINT PRIMARY KEY, name TEXT NOT NULL, cents BIGINT NOT NULL, stock BIGINT NOT NULL, version BIGINT NOT NULL)`

	fillProducts = `INSERT INTO products (id, name, cents, stock, version)
		WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < %d)
		SELECT i, 'product ' || i, 100 + (i * 37) %% 9900, 1000, 1 FROM n`

	selectProduct  = `SELECT name, cents, stock, version FROM products WHERE id = $1`
	updateProduct  = `UPDATE products SET stock = stock - 1, version = version + 1 WHERE id = $1 RETURNING version`
	selectVersions = `SELECT version FROM products ORDER BY id`
)

// prepare creates the products, opens the connections and measures the round trip.
func (d *productDB) prepare(ctx context.Context, products int, roundTrip time.Duration) error {
	for _, q := range []string{createProducts, fmt.Sprintf(fillProducts, products)} {
		if _, err := d.write.ExecContext(ctx, q); err != nil {
			return fmt.Errorf("create %d products: %w", products, err)
		}
	}
	if err := warmUp(ctx, d.read, selectProduct, 0); err != nil {
		return err
	}
	times := newHistogram()
	for i := range 21 {
		start := time.Now()
		if _, err := d.load(ctx, i%products); err != nil {
			return err
		}
		_ = times.RecordValue(int64(time.Since(start)))
	}
	d.measured = time.Duration(times.ValueAtQuantile(50))
	d.delay = max(roundTrip-d.measured, 0)
	return nil
}

// warmUp opens all connections of a pool and runs a query on each, so that the first requests are not slower than the others.
func warmUp(ctx context.Context, db *sql.DB, query string, args ...any) error {
	for range db.Stats().MaxOpenConnections {
		c, err := db.Conn(ctx)
		if err != nil {
			return fmt.Errorf("open the connections of the database: %w", err)
		}
		defer c.Close() // returns it to the pool, when all are open
		if _, err := c.ExecContext(ctx, query, args...); err != nil {
			return fmt.Errorf("run the first query on a connection: %w", err)
		}
	}
	return nil
}

// load reads one product.
func (d *productDB) load(ctx context.Context, id int) (product, error) {
	time.Sleep(d.delay / 2)
	p := product{ID: id}
	if err := d.read.QueryRowContext(ctx, selectProduct, id).Scan(&p.Name, &p.Cents, &p.Stock, &p.Version); err != nil {
		return product{}, fmt.Errorf("read product %d: %w", id, err)
	}
	time.Sleep(d.delay / 2)
	return p, nil
}

// update changes one product. It calls committed as soon as COMMIT has returned.
func (d *productDB) update(ctx context.Context, id int, committed func(version int64)) error {
	d.wait(3) // BEGIN, UPDATE, COMMIT
	tx, err := d.write.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	version, err := increment(ctx, tx, id)
	if err != nil {
		return errors.Join(err, tx.Rollback())
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit product %d: %w", id, err)
	}
	d.reply(version, committed)
	return nil
}

// fencedUpdate is update with a check of the fence.
func (d *productDB) fencedUpdate(ctx context.Context, in client.Intents, id int, committed func(version int64)) error {
	d.wait(3 + d.fenceCosts)
	var version int64
	err := d.fence.InTx(ctx, in, func(tx sqlfence.Tx) (err error) {
		version, err = increment(ctx, tx, id)
		return err
	})
	if err == nil {
		d.reply(version, committed)
	}
	return err
}

// wait waits for the round trips of a transaction before it begins, except for the reply to COMMIT. SQLite has one writer at a time: if
// the delays passed during the transaction, all other writers would wait too, as in no database with row locks.
func (d *productDB) wait(statements int) { time.Sleep(d.delay*time.Duration(statements) - d.delay/2) }

func (d *productDB) reply(version int64, committed func(version int64)) {
	committed(version)
	time.Sleep(d.delay / 2)
}

func increment(ctx context.Context, tx sqlfence.Tx, id int) (version int64, err error) {
	if err := tx.QueryRowContext(ctx, updateProduct, id).Scan(&version); err != nil {
		return 0, fmt.Errorf("update product %d: %w", id, err)
	}
	return version, nil
}

// versions returns the version of every product.
func (d *productDB) versions(ctx context.Context) (all []int64, err error) {
	rows, err := d.read.QueryContext(ctx, selectVersions)
	if err != nil {
		return nil, fmt.Errorf("read all versions: %w", err)
	}
	defer rows.Close()
	for rows.Next() {
		var v int64
		if err := rows.Scan(&v); err != nil {
			return nil, fmt.Errorf("read all versions: %w", err)
		}
		all = append(all, v)
	}
	return all, rows.Err()
}
