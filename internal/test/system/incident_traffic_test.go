//go:build !race

package system

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/process"
)

// A key expires, and 1000 clients with their own connections want it. One of them loads it.
//
// It runs alone: goroutines of other tests would wait for a second behind those of its clients.
func TestIncidentStampede(t *testing.T) {
	process.NeedsCluster(t)
	const clients, key = 1000, "front-page"
	in := newIncident(t, onLoopback(3)...)
	require.Contains(t, sendTo(t, in.Nodes[0], "set "+key+" 0 1 3\r\nold"), "STORED")
	observer := in.client()
	require.Eventually(t, func() bool {
		r, err := observer.Peek(t.Context(), key)
		return err == nil && r.Status == client.Empty
	}, patience, 20*time.Millisecond)

	var loads atomic.Int64
	loading, finishLoad := context.WithCancel(t.Context())
	defer finishLoad()
	results := make(chan string, clients)
	for range clients {
		c := in.client()
		go func() {
			v, err := c.Get(t.Context(), key, func(context.Context, string) (client.Value, error) {
				loads.Add(1)
				<-loading.Done()
				return client.Value{Data: []byte("new")}, nil
			})
			results <- fmt.Sprintf("%s %v", v.Data, err)
		}()
	}
	in.await("all readers but one wait", func() error {
		require.LessOrEqual(t, loads.Load(), int64(1), "a second reader loads")
		if len(results) > 0 {
			t.Fatalf("a reader has returned before the load has ended: %s", <-results)
		}
		if parked := in.sum("parked_readers"); parked != clients-1 {
			return fmt.Errorf("%v readers wait", parked)
		}
		return nil
	})
	in.awaitFinding(0, "stampede", key)

	finishLoad()
	for range clients {
		require.Equal(t, "new <nil>", <-results)
	}
	require.EqualValues(t, 1, loads.Load())
	require.EqualValues(t, 1, in.sum("leases_granted_total"))
	require.GreaterOrEqual(t, in.sum("reader_wait_duration_seconds_count"), clients-1.0)
}

// Readers alone warm an empty cluster. They choose among 100,000 products, by Zipf's law.
func TestIncidentColdStart(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	in := newIncident(t, onLoopback(3)...)
	require.Contains(t, leasectl(t, in.Nodes[0], "status"), " 0 items")
	began, popular := time.Now(), rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.2, 1, 100_000-1)
	in.keepReading(100, func() int { return int(popular.Uint64()) })
	in.awaitHitRate(0.8, 1)
	require.Less(t, time.Since(began), 2*time.Minute)
	t.Logf("80 %% hits after %v and %v loads", time.Since(began), in.sum("leases_filled_total"))
	require.Greater(t, in.sum("items"), 500.0)
	require.Zero(t, in.sum("evictions_total"), "the misses were not for lack of memory")
}

// After a flush no read fails, each key is loaded once more, and the hit rate returns.
func TestIncidentFlushUnderLoad(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	const keys = 4000
	in := newIncident(t, onLoopback(3)...)
	n := 0
	c := in.keepReading(100, func() int { n++; return n % keys })
	in.awaitFills(c, keys)
	in.awaitHitRate(1, 1)
	require.EqualValues(t, keys, c.Stats().Fills)

	require.Zero(t, in.sum("flushes_total"))
	leasectl(t, in.Nodes[1], "flush", "--yes")
	require.Positive(t, in.sum("flushes_total"))
	in.awaitFills(c, 2*keys)
	in.awaitHitRate(1, 1)
	require.EqualValues(t, 2*keys, in.sum("leases_filled_total"))
	require.GreaterOrEqual(t, in.sum(`reads_total{result="miss"}`), 2.0*keys)
	require.EqualValues(t, keys, in.sum(`evictions_by_cause_total{cause="flushed"}`))
}

// The values in use take four times the memory. The node stays within its limit, and all reads are right.
func TestIncidentEvictionPressure(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	in := newIncident(t, onLoopback(1, "--memory", "64MiB")...)
	const size, fit = 16 << 10, 64 << 20 / (16 << 10)
	c := in.keepReading(size, func() int { return rand.IntN(4 * fit) })
	in.awaitFills(c, fit+1000)
	awaitMetric(t, in.Nodes[0], `evictions_by_cause_total{cause="memory"}`, 1000)
	in.awaitHitRate(0.05, 0.5)
	in.awaitFinding(0, "evictions", "n1")
	require.LessOrEqual(t, in.sum(`memory_bytes{kind="used"}`), in.sum(`memory_bytes{kind="limit"}`))
}

// A writer changes a price and bypasses the cache. verify finds that one, while a correct writer changes the others.
func TestIncidentOldPrice(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	const count = 100
	in, ctx := newIncident(t, onLoopback(3)...), t.Context()
	file, mapping := filepath.Join(t.TempDir(), "shop.db"), filepath.Join(t.TempDir(), "verify.toml")
	require.NoError(t, os.WriteFile(mapping, []byte(`rule = [{key = "product:{id:int}", query = "SELECT cents FROM product WHERE id = {id}"}]`), 0o600))
	db, err := sql.Open("sqlite", file+"?_pragma=journal_mode(WAL)&_pragma=synchronous(off)&_pragma=busy_timeout(60000)")
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE product (id INTEGER PRIMARY KEY, cents INTEGER)")
	require.NoError(t, err)
	type product struct{ Cents int }
	c := in.client()
	products := cache.New(c, "product", func(ctx context.Context, id int) (p product, err error) {
		err = db.QueryRowContext(ctx, "SELECT cents FROM product WHERE id = ?", id).Scan(&p.Cents)
		return p, err
	})
	price := func(id int) int {
		p, err := products.Get(ctx, id)
		require.NoError(t, err)
		return p.Cents
	}
	write := func(id, cents int) {
		_, err := db.Exec("REPLACE INTO product VALUES (?, ?)", id, cents)
		require.NoError(t, err)
	}
	for id := range count {
		write(id, 1999)
		price(id)
	}
	write(7, 2499)
	require.Equal(t, 1999, price(7))

	report := make(chan string, 1)
	go func() {
		out, code := in.leasectl(2, "verify", mapping, "--sqlite", file, "--grace", "0s", "--invalidate")
		report <- fmt.Sprint(out, "exit code ", code)
	}()
	for len(report) == 0 {
		id := count/2 + rand.IntN(count/2)
		intent, err := c.BeginIntent(ctx, products.Key(id), client.IntentOptions{})
		require.NoError(t, err)
		write(id, rand.IntN(2))
		require.NoError(t, c.CommitIntent(ctx, intent))
		price(id)
	}
	require.Regexp(t, `(?s)product:7 +\S+ +cents +1999 +2499\n.* 1 different, .*; 1 invalidated\nexit code 3`, <-report)
	require.EqualValues(t, 1, in.sum(`verify_values_total{result="different"}`))
	require.GreaterOrEqual(t, in.sum(`verify_values_total{result="same"}`), count/2-1.0)
	require.Equal(t, 2499, price(7))
}
