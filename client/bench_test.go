package client_test

import (
	"context"
	"math"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// BenchmarkGetHit reads 100 bytes from a server in the same process, with 1 to 500 goroutines
// for each processor.
func BenchmarkGetHit(b *testing.B) {
	for name, each := range map[string]int{"1": 1, "64": 64, "500": 500} {
		b.Run("goroutines="+name, func(b *testing.B) {
			c := testnode.Start(b).Client(b)
			ctx := context.Background()
			_, err := c.Get(ctx, "k", constant(string(make([]byte, 100))))
			require.NoError(b, err)
			b.ReportAllocs()
			b.SetParallelism(each)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if _, err := c.Get(ctx, "k", fail); err != nil {
						b.Error(err)
					}
				}
			})
		})
	}
}

// BenchmarkMiss is a miss, a load and a fill, each time of another key.
func BenchmarkMiss(b *testing.B) {
	c := testnode.Start(b).Client(b)
	ctx := context.Background()
	load := constant(string(make([]byte, 100)))
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, err := c.Get(ctx, product(i), load); err != nil {
			b.Fatal(err)
		}
	}
}

// TestObserversNeedNoMemoryForAHit compares hits with and without observers.
func TestObserversNeedNoMemoryForAHit(t *testing.T) {
	c := testnode.Start(t).Client(t)
	ctx := context.Background()
	_, err := c.Get(ctx, "k", constant("v"))
	require.NoError(t, err)
	allocations := func() float64 { // of a hit; the least of many: other goroutines allocate, too, and under the race detector pools forget
		least := math.Inf(1)
		for range 500 {
			least = min(least, testing.AllocsPerRun(1, func() {
				if _, err := c.Get(ctx, "k", fail); err != nil {
					t.Error(err)
				}
			}))
		}
		return least
	}
	without := allocations()
	var events atomic.Int64
	c.Observe(client.Observer{
		Request: func(context.Context, client.RequestEvent) { events.Add(1) },
		Read:    func(context.Context, client.ReadEvent) { events.Add(1) },
	})
	require.LessOrEqual(t, allocations(), without)
	require.GreaterOrEqual(t, events.Load(), int64(2000))
}
