package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func testCtx(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func constant(v string) client.Loader {
	return func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte(v)}, nil }
}

func fail(context.Context, string) (client.Value, error) {
	return client.Value{}, errors.New("must not be loaded")
}

func TestServerReadsAndInvalidations(t *testing.T) {
	c := testnode.Start(t).Client(t, func(o *client.Options) { o.NegativeTTL = time.Minute })
	ctx := testCtx(t)
	v, err := c.Get(ctx, "k", func(context.Context, string) (client.Value, error) {
		return client.Value{Data: []byte("v1"), Flags: 7, TTL: time.Minute, Tags: []string{"shoes"}}, nil
	})
	require.NoError(t, err)
	require.Equal(t, client.Value{Data: []byte("v1"), Flags: 7, TTL: time.Minute, Tags: []string{"shoes"}, Cached: true}, v)
	v, err = c.Get(ctx, "k", fail)
	require.NoError(t, err)
	require.Equal(t, client.Value{Data: []byte("v1"), Flags: 7, Cached: true}, v)
	res, err := c.Peek(ctx, "k")
	require.NoError(t, err)
	require.Equal(t, client.Hit, res.Status)
	require.NotZero(t, res.Version)
	require.InDelta(t, 60, res.TTL.Seconds(), 2)

	require.NoError(t, c.InvalidateTag(ctx, "shoes"))
	res, err = c.Peek(ctx, "k")
	require.NoError(t, err)
	require.Equal(t, client.Empty, res.Status)

	_, err = c.Get(ctx, "gone", func(context.Context, string) (client.Value, error) { return client.Value{}, client.ErrNotFound })
	require.ErrorIs(t, err, client.ErrNotFound)
	_, err = c.Get(ctx, "gone", fail)
	require.ErrorIs(t, err, client.ErrNotFound)
	require.Equal(t, uint64(1), c.Stats().NegativeHits)

	_, err = c.Get(ctx, "k", constant("v2"))
	require.NoError(t, err)
	require.NoError(t, c.InvalidateStale(ctx, time.Minute, "k"))
	l, err := c.GetWithLease(ctx, "k", client.LeaseOptions{Stale: true})
	require.NoError(t, err)
	require.Equal(t, []any{client.Hit, true, true}, []any{l.Status, l.Stale, l.Won})
	v, err = c.Get(ctx, "k", fail, client.WithStale())
	require.NoError(t, err)
	require.Equal(t, "v2", string(v.Data))
	require.True(t, v.Stale)
	require.NoError(t, c.GiveBack(ctx, l.Lease))
	_, err = c.Get(ctx, "k", constant("v3"))
	require.NoError(t, err)
	odd := "a key\nwith \x00 anything"
	_, err = c.Get(ctx, odd, constant("v"))
	require.NoError(t, err)
	_, err = c.Get(ctx, odd, fail)
	require.NoError(t, err)
}

// TestHole_A1_FillAfterInvalidationIsRejected: the reader that began before the invalidation
// still gets its value.
func TestHole_A1_FillAfterInvalidationIsRejected(t *testing.T) {
	c := testnode.Start(t).Client(t)
	ctx := testCtx(t)
	v, err := c.Get(ctx, "k", func(context.Context, string) (client.Value, error) {
		require.NoError(t, c.Invalidate(ctx, "k"))
		return client.Value{Data: []byte("old")}, nil
	})
	require.NoError(t, err)
	require.Equal(t, "old", string(v.Data))
	require.False(t, v.Cached)
	require.Len(t, c.Stats().Refused, 1)
	v, err = c.Get(ctx, "k", constant("new"))
	require.NoError(t, err)
	require.Equal(t, "new", string(v.Data))
}

func TestOneLoaderForManyClients(t *testing.T) {
	n := testnode.Start(t)
	var loads atomic.Int32
	load := func(context.Context, string) (client.Value, error) {
		loads.Add(1)
		time.Sleep(100 * time.Millisecond)
		return client.Value{Data: []byte("v")}, nil
	}
	var wg sync.WaitGroup
	for range 4 {
		c := n.Client(t)
		for range 50 {
			wg.Go(func() {
				v, err := c.Get(testCtx(t), "k", load)
				if err != nil || string(v.Data) != "v" {
					t.Error(v, err)
				}
			})
		}
	}
	wg.Wait()
	require.Equal(t, int32(1), loads.Load())
}

func TestWaiterGetsReleasedLease(t *testing.T) {
	c := testnode.Start(t).Client(t)
	ctx := testCtx(t)
	first, err := c.GetWithLease(ctx, "k", client.LeaseOptions{})
	require.NoError(t, err)
	require.Equal(t, client.Leased, first.Status)
	got := make(chan client.Value)
	go func() {
		v, _ := c.Get(ctx, "k", constant("second"))
		got <- v
	}()
	require.Eventually(t, func() bool { return c.Stats().Waits == 1 }, time.Minute, time.Millisecond)
	time.Sleep(20 * time.Millisecond)
	require.NoError(t, c.GiveBack(ctx, first.Lease))
	v := <-got
	require.Equal(t, "second", string(v.Data))
	require.True(t, v.Cached)
}

// TestExpiredLeaseIsNotReleased: its release would drop the value that another reader filled.
func TestExpiredLeaseIsNotReleased(t *testing.T) {
	n := testnode.Start(t)
	slow, other := n.Client(t), n.Client(t, func(o *client.Options) { o.MaxWait = time.Minute })
	res, err := slow.GetWithLease(testCtx(t), "k", client.LeaseOptions{Length: 50 * time.Millisecond})
	require.NoError(t, err)
	v, err := other.Get(testCtx(t), "k", constant("v")) // waits until the lease expires, and gets the next one
	require.NoError(t, err)
	require.True(t, v.Cached)
	require.NoError(t, slow.GiveBack(testCtx(t), res.Lease))
	v, err = other.Get(testCtx(t), "k", fail)
	require.NoError(t, err)
	require.Equal(t, "v", string(v.Data))
}

func TestServerGetMulti(t *testing.T) {
	c := testnode.Start(t).Client(t)
	ctx := testCtx(t)
	var keys []string
	for i := range 200 {
		keys = append(keys, product(i))
	}
	loads := 0
	load := func(_ context.Context, keys []string) (map[string]client.Value, error) {
		loads++
		out := make(map[string]client.Value)
		for _, key := range keys {
			out[key] = client.Value{Data: []byte(key)}
		}
		return out, nil
	}
	for range 2 {
		out, err := c.GetMulti(ctx, keys, load)
		require.NoError(t, err)
		for _, key := range keys {
			require.Equal(t, key, string(out[key].Value.Data))
			require.True(t, out[key].Value.Cached)
		}
	}
	require.Equal(t, 1, loads)
}

// TestTagsOfNegativeEntry: a writer that inserts a row can invalidate negative entries by tag.
func TestTagsOfNegativeEntry(t *testing.T) {
	c := testnode.Start(t).Client(t, func(o *client.Options) { o.NegativeTTL = time.Minute })
	loads := 0
	load := func(context.Context, string) (client.Value, error) {
		loads++
		return client.Value{Tags: []string{"products"}}, client.ErrNotFound
	}
	for range 2 {
		_, err := c.Get(testCtx(t), "product:9", load)
		require.ErrorIs(t, err, client.ErrNotFound)
	}
	require.Equal(t, 1, loads)
	require.NoError(t, c.InvalidateTag(testCtx(t), "products"))
	_, err := c.Get(testCtx(t), "product:9", load)
	require.ErrorIs(t, err, client.ErrNotFound)
	require.Equal(t, 2, loads)
}

func product(id int) string { return fmt.Sprintf("product:%d", id) }
