package sqlcache_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// shopRows gives each customer five orders, and each order three items.
const shopRows = `
INSERT INTO brand SELECT i, 0, 'brand ' || i FROM generate_series(0, 49) i;
INSERT INTO product SELECT i, 0, i % 50, 'sku' || i, 'slug' || i, i FROM generate_series(0, 4999) i;
INSERT INTO customer SELECT i, 0, gen_random_uuid(), i || '@example.com' FROM generate_series(0, 999) i;
INSERT INTO orders SELECT i, 0, i % 1000, 'paid' FROM generate_series(0, 4999) i;
INSERT INTO item SELECT i / 3, i * 7 % 5000, 0 FROM generate_series(0, 14999) i;
ANALYZE`

// shopUpdate changes a random row. One in 200 is a brand.
func shopUpdate(rng *rand.Rand) (string, int) {
	if rng.IntN(200) == 0 {
		return "UPDATE brand SET n = n + 1 WHERE id = $1", rng.IntN(50)
	}
	switch rng.IntN(4) {
	case 0:
		return "UPDATE product SET n = n + 1 WHERE id = $1", rng.IntN(5000)
	case 1:
		return "UPDATE customer SET n = n + 1 WHERE id = $1", rng.IntN(1000)
	case 2:
		return "UPDATE orders SET n = n + 1 WHERE id = $1", rng.IntN(5000)
	}
	return "UPDATE item SET n = n + 1 WHERE order_id = $1 AND product_id = $1 * 21 % 5000", rng.IntN(5000)
}

// BenchmarkShop reads 100 ids, with one write to any row of the shop for five reads. It times only the reads, after each id was read once. For
// whole tables, the server claims a version whose plans are unknown.
func BenchmarkShop(b *testing.B) {
	w := followed.New(b, database.Postgres, shopSchema+";"+shopRows+";"+newerServer)
	w.Map(shopMapping)
	byRows := newProgram(b, w.Start(), w.Admin, client.Options{})
	byTables := newProgram(b, w, w.Open("pgx", w.Server.DSN("postgres")+onNewerServer), client.Options{})
	byTables.kinds = 100
	alwaysCache(byRows.c, false)
	alwaysCache(byTables.c, false)
	for _, s := range [][2]string{
		{"product", "SELECT * FROM product WHERE id = $1"},
		{"orders of customer", "SELECT * FROM orders WHERE customer_id = $1"},
		{"product, brand", "SELECT p.*, b.* FROM product p JOIN brand b ON b.id = p.brand_id WHERE p.id = $1"},
		{"order, customer", "SELECT o.*, c.* FROM orders o JOIN customer c ON c.id = o.customer_id WHERE o.id = $1"},
		{"orders, items, products", "SELECT o.id, i.n, p.slug FROM orders o JOIN item i ON i.order_id = o.id JOIN product p ON p.id = i.product_id WHERE o.customer_id = $1"},
	} {
		run := func(name string, p *program, get func(context.Context, int) (string, error)) {
			b.Run(s[0]+"/"+name, func(b *testing.B) { benchmarkReads(b, w, p, get) })
		}
		run("rows", byRows, byRows.cacheOf(s[1]).Get)
		run("tables", byTables, byTables.cacheOf(s[1]).Get)
		run("database", byRows, func(ctx context.Context, id int) (string, error) {
			byRows.loads.Add(1)
			return textOf(ctx, w.Admin, s[1], id)
		})
	}
}

func benchmarkReads(b *testing.B, w *followed.World, p *program, get func(context.Context, int) (string, error)) {
	const hot = 100
	rng, reads, took := rand.New(rand.NewPCG(1, 0)), 0, time.Duration(0)
	for id := range hot {
		_, err := get(b.Context(), id)
		require.NoError(b, err)
	}
	for p.loads.Store(0); b.Loop(); reads++ {
		if reads%5 == 0 {
			write, id := shopUpdate(rng)
			_, err := w.Admin.Exec(write, id)
			require.NoError(b, err)
		}
		began := time.Now()
		_, err := get(b.Context(), rng.IntN(hot))
		took += time.Since(began)
		require.NoError(b, err)
	}
	b.ReportMetric(100-100*float64(p.loads.Load())/float64(reads), "%hits")
	b.ReportMetric(float64(took.Nanoseconds())/float64(reads), "ns/op")
}

// BenchmarkLargeUpdate measures from the commit of one UPDATE until Wait returns, on a table with a primary key and three more indexes. It also
// measures the log of an UPDATE before and after by_index.
func BenchmarkLargeUpdate(b *testing.B) {
	const rows = 500_000
	w := followed.New(b, database.Postgres, fmt.Sprintf(`CREATE TABLE t (id bigint PRIMARY KEY, n int, parent bigint, uid uuid, slug text, body text) WITH (fillfactor = 45);
		INSERT INTO t SELECT i, 0, i / 10, gen_random_uuid(), 'slug' || i, repeat('x', 200) FROM generate_series(1, %d) i;
		CREATE INDEX ON t (parent); CREATE INDEX ON t (uid); CREATE INDEX ON t (slug)`, rows))
	logOfARow := func() float64 {
		var plan []struct {
			Plan struct {
				Bytes float64 `json:"WAL Bytes"`
			}
		}
		for range 2 { // the first may write whole pages
			var text []byte
			require.NoError(b, w.Admin.QueryRow("EXPLAIN (ANALYZE, WAL, FORMAT JSON) UPDATE t SET n = n + 1 WHERE id = 1").Scan(&text))
			require.NoError(b, json.Unmarshal(text, &plan))
		}
		return plan[0].Plan.Bytes
	}
	before := logOfARow()
	w.Map("tables = ['t']\nby_index = ['t']")
	p := newProgram(b, w.Start("--bound", "1m"), w.Admin, client.Options{})
	var took time.Duration
	for b.Loop() {
		w.Exec("UPDATE t SET n = n + 1")
		began := time.Now()
		p.wait()
		took += time.Since(began)
	}
	b.ReportMetric(rows*float64(b.N)/took.Seconds(), "rows/s")
	b.ReportMetric(before, "log-B/row-before")
	b.ReportMetric(logOfARow(), "log-B/row-after")
	b.ReportMetric(0, "ns/op")
}
