package cache_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// connect returns a client that waits long enough for other readers on a busy machine. Its leases last longer than prompt, so
// that a read under prompt fails if another reader has kept its lease.
func connect(t testing.TB, n *testnode.Node) *client.Client {
	return n.Client(t, func(o *client.Options) { o.Lease, o.MaxWait = time.Minute, time.Minute })
}

func strict(t testing.TB, n *testnode.Node) *client.Client {
	return n.Client(t, func(o *client.Options) { o.Lease, o.MaxWait, o.Strict = time.Minute, time.Minute, true })
}

func testCtx(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func prompt(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 40*time.Second)
	t.Cleanup(cancel)
	return ctx
}

type product struct {
	ID       int64  `json:"id"`
	Category string `json:"category"`
	Cents    int64  `json:"cents"`
}

// table is a table of products that counts its queries.
type table struct {
	mu      sync.Mutex
	rows    map[int64]product
	queries [][]int64 // the ids of each
	missing error     // what one returns for a row that does not exist
	during  func()    // called in each query, if not nil
}

func newTable(missing error, rows ...product) *table {
	t := &table{rows: make(map[int64]product), missing: missing}
	for _, p := range rows {
		t.rows[p.ID] = p
	}
	return t
}

func (t *table) one(_ context.Context, id int64) (product, error) {
	t.record(id)
	t.mu.Lock()
	defer t.mu.Unlock()
	p, ok := t.rows[id]
	if !ok {
		return p, t.missing
	}
	return p, nil
}

func (t *table) many(_ context.Context, ids []int64) (map[int64]product, error) {
	t.record(ids...)
	t.mu.Lock()
	defer t.mu.Unlock()
	found := make(map[int64]product)
	for _, id := range ids {
		if p, ok := t.rows[id]; ok {
			found[id] = p
		}
	}
	return found, nil
}

func (t *table) record(ids ...int64) {
	t.mu.Lock()
	t.queries = append(t.queries, append([]int64(nil), ids...))
	during := t.during
	t.mu.Unlock()
	if during != nil {
		during()
	}
}

func (t *table) count() int { t.mu.Lock(); defer t.mu.Unlock(); return len(t.queries) }

func (t *table) set(p product) { t.mu.Lock(); defer t.mu.Unlock(); t.rows[p.ID] = p }

// put returns a write function for a row.
func (t *table) put(p product) client.WriteFunc {
	return func(context.Context, client.Intents) error { t.set(p); return nil }
}

// store fills a key as any other program might.
func store(t testing.TB, c *client.Client, key, data string, o client.FillOptions) {
	t.Helper()
	require.NoError(t, c.Invalidate(testCtx(t), key))
	res, err := c.GetWithLease(testCtx(t), key, client.LeaseOptions{})
	require.NoError(t, err)
	require.Equal(t, client.Leased, res.Status)
	require.NoError(t, c.SetIfLeaseValid(testCtx(t), key, []byte(data), res.Lease, o))
}

// peek returns what the cache has for a key.
func peek(t testing.TB, c *client.Client, key string) client.LeaseResult {
	t.Helper()
	res, err := c.Peek(testCtx(t), key)
	require.NoError(t, err)
	return res
}

func constant[V any](value V) func(context.Context, int) (V, error) {
	return func(context.Context, int) (V, error) { return value, nil }
}

func get[K comparable, V any](t testing.TB, from *cache.Cache[K, V], id K) V {
	t.Helper()
	value, err := from.Get(prompt(t), id)
	require.NoError(t, err)
	return value
}
