package cache_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// hits returns functions that read the same product from the cache: by client.Get with JSON, as a program without this package
// would, and by a typed cache.
func hits(t testing.TB) map[string]func() {
	c := connect(t, testnode.Start(t))
	rows := newTable(sql.ErrNoRows, pencil)
	products := cache.New(c, "product", rows.one)
	_, err := products.Get(testCtx(t), 7)
	require.NoError(t, err)
	ctx := context.Background()
	pages := cache.New(c, "page", func(ctx context.Context, id int64) (product, error) {
		found, err := products.GetMany(ctx, []int64{id, id + 1, id + 2})
		return found[id], err
	})
	return map[string]func(){
		"raw": func() {
			id := pencil.ID
			v, err := c.Get(ctx, "product:"+strconv.FormatInt(id, 10), func(ctx context.Context, _ string) (client.Value, error) {
				p, err := rows.one(ctx, id)
				data, _ := json.Marshal(p)
				return client.Value{Data: data}, err
			})
			var p product
			if err != nil || json.Unmarshal(v.Data, &p) != nil || p != pencil {
				t.Error(p, err)
			}
		},
		"three parts": func() {
			if p, err := pages.Get(ctx, pencil.ID); err != nil || p != pencil {
				t.Error(p, err)
			}
		},
		"typed": func() {
			if p, err := products.Get(ctx, pencil.ID); err != nil || p != pencil {
				t.Error(p, err)
			}
		},
	}
}

func BenchmarkHit(b *testing.B) {
	for name, read := range hits(b) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				read()
			}
		})
	}
}

// BenchmarkManyKeys shows whether a key costs more among many.
func BenchmarkManyKeys(b *testing.B) {
	c := connect(b, testnode.Start(b, func(o *testnode.Options) { o.Cluster.Shards, o.Server.Memory = 1024, 2<<30 }))
	products := cache.NewBatch(c, "product", func(context.Context, []int64) (map[int64]int, error) { return nil, nil })
	pages := cache.NewBatch(c, "page", products.GetMany)
	for name, call := range map[string]func(ids []int64) error{
		"Announce": func(ids []int64) error {
			return pages.Update(b.Context(), 0, announcing(func(ctx context.Context) error { return products.Announce(ctx, ids...) }))
		},
		"GetMany in a loader": func(ids []int64) error { _, err := pages.GetMany(b.Context(), ids); return err },
	} {
		for _, n := range []int{1000, 10_000} {
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				ids := firstIDs(n)
				for b.Loop() {
					for i := range ids {
						ids[i] += int64(n)
					}
					require.NoError(b, call(ids))
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/key")
				require.NoError(b, errors.Join(products.Flush(b.Context()), pages.Flush(b.Context())))
			})
		}
	}
}
