package cache_test

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestAMissDecodesOnceAndSharesNoValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var decodings atomic.Int64
		codec := cache.Codec(json.Marshal, func(data []byte, into any) error {
			decodings.Add(1)
			return json.Unmarshal(data, into)
		})
		row := []int{1}
		lists := cache.New(clienttest.New(t), "list", func(context.Context, int) ([]int, error) {
			time.Sleep(time.Millisecond)
			return row, nil
		}, codec)
		change := func(id int) {
			list, err := lists.Get(t.Context(), id)
			if assert.NoError(t, err) && assert.Equal(t, []int{1}, list) {
				list[0]++
			}
		}
		change(1)
		require.EqualValues(t, 1, decodings.Load())

		var crowd sync.WaitGroup
		for range 20 {
			crowd.Go(func() { change(2) })
		}
		crowd.Wait()
		require.Equal(t, []int{1}, row)
	})
}

func TestAnAbandonedLoadEndsOnceAndFillsNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clienttest.New(t)
		var calls, ends atomic.Int64
		c.Observe(client.Observer{Load: func(ctx context.Context, _ []string) (context.Context, func(error)) {
			return ctx, func(error) { ends.Add(1) }
		}})
		numbers := cache.New(c, "number", func(context.Context, int) (int64, error) {
			call := calls.Add(1)
			if call <= 3 {
				time.Sleep(time.Second)
			}
			return call, nil
		})
		began := time.Now()
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
			_, err := numbers.Get(ctx, 1)
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		require.Equal(t, 30*time.Millisecond, time.Since(began))
		require.EqualValues(t, 3, ends.Load())

		time.Sleep(2 * time.Second)
		got, err := numbers.Get(t.Context(), 1)
		require.NoError(t, err)
		require.EqualValues(t, 4, got)
		stats := c.Stats()
		require.Equal(t, []uint64{4, 3, 3, 1}, []uint64{uint64(ends.Load()), stats.LoadErrors, stats.GivenBack, stats.Fills})
	})
}
