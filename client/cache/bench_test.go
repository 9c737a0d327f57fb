package cache_test

import (
	"context"
	"database/sql"
	"encoding/json"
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
