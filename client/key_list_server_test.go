package client_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// command sends one command that has a reply of one line, as any memcached client may.
func command(t *testing.T, n *testnode.Node, line, reply string) {
	nc, err := net.Dial("tcp", n.Addr)
	require.NoError(t, err)
	defer nc.Close()
	_, err = io.WriteString(nc, line+"\r\n")
	require.NoError(t, err)
	got := make([]byte, len(reply)+2)
	_, err = io.ReadFull(nc, got)
	require.NoError(t, err)
	require.Equal(t, reply+"\r\n", string(got))
}

// countingConn counts the requests that contain a lease-get.
type countingConn struct {
	net.Conn
	lists *atomic.Int64
}

func (c countingConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("lease-get ")) {
		c.lists.Add(1)
	}
	return c.Conn.Write(b)
}

// TestServerListHasTheRulesOfGet: GetMulti returns the same by a lease-get as Get by an lg, for keys in all states.
func TestServerListHasTheRulesOfGet(t *testing.T) {
	n := testnode.Start(t)
	ctx := testCtx(t)
	other := n.Client(t)
	var lists atomic.Int64
	c := n.Client(t, func(o *client.Options) {
		o.NegativeTTL = time.Minute
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			nc, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return countingConn{nc, &lists}, err
		}
	})
	var cached, loaded []string
	for i := range 1500 { // several lists
		cached = append(cached, product(i))
	}
	for _, key := range append(slices.Clone(cached), "marked", "invalidated", "written", "tagged") {
		_, err := c.Get(ctx, key, func(context.Context, string) (client.Value, error) {
			return client.Value{Data: []byte("old " + key), Flags: 7, Tags: []string{"t-" + key}}, nil
		})
		require.NoError(t, err)
	}
	_, err := c.Get(ctx, "nothing", func(context.Context, string) (client.Value, error) { return client.Value{}, client.ErrNotFound })
	require.ErrorIs(t, err, client.ErrNotFound)
	command(t, n, "md marked I", "HD")
	require.NoError(t, other.InvalidateStale(ctx, time.Minute, "invalidated"))
	require.NoError(t, other.InvalidateTag(ctx, "t-tagged"))
	intent, err := other.BeginIntent(ctx, "written", client.IntentOptions{})
	require.NoError(t, err)
	held, err := other.GetWithLease(ctx, "leased", client.LeaseOptions{})
	require.NoError(t, err)
	require.Equal(t, client.Leased, held.Status)

	keys := append(slices.Clone(cached), "marked", "invalidated", "written", "tagged", "leased", "nothing", "new")
	before := lists.Load()
	out, err := c.GetMulti(ctx, keys, func(_ context.Context, keys []string) (map[string]client.Value, error) {
		loaded = append(loaded, keys...)
		values := make(map[string]client.Value)
		for _, key := range keys {
			values[key] = client.Value{Data: []byte("new " + key)}
		}
		return values, nil
	}, client.WithMaxWait(0))
	require.NoError(t, err)
	require.Greater(t, lists.Load(), before, "it used lease-get")
	slices.Sort(loaded)
	require.Equal(t, []string{"invalidated", "leased", "marked", "new", "tagged", "written"}, loaded)
	for _, key := range cached {
		require.Equal(t, client.Value{Data: []byte("old " + key), Flags: 7, Cached: true}, out[key].Value)
	}
	for _, key := range loaded {
		require.Equal(t, "new "+key, string(out[key].Value.Data))
		require.Equal(t, key != "written" && key != "leased", out[key].Value.Cached, key)
	}
	require.ErrorIs(t, out["nothing"].Err, client.ErrNotFound)
	require.NoError(t, other.AbortIntent(ctx, intent))
	require.NoError(t, other.GiveBack(ctx, held.Lease))
}

// TestServerListsAmongReads: every call gets its own replies, also while others leave theirs.
func TestServerListsAmongReads(t *testing.T) {
	c := testnode.Start(t).Client(t, func(o *client.Options) {
		o.PoolSize, o.RequireCache = 2, true
		o.RequestTimeout, o.StallTimeout = time.Minute, time.Minute // a lost reply is an error
	})
	var keys []string
	for i := range 100 {
		keys = append(keys, product(i))
		_, err := c.Get(testCtx(t), keys[i], constant(keys[i]))
		require.NoError(t, err)
	}
	var readers sync.WaitGroup
	for g := range 16 {
		readers.Go(func() {
			for i := range 100 {
				some := keys[(g+i)%50:][:g*3+2]
				if i%10 == 9 {
					ctx, cancel := context.WithCancel(t.Context())
					time.AfterFunc(time.Duration(i)*time.Microsecond, cancel)
					_, _ = c.GetMulti(ctx, some, nil) // it may leave
					continue
				}
				out, err := c.GetMulti(t.Context(), some, nil)
				v, getErr := c.Get(t.Context(), some[0], fail)
				if err != nil || getErr != nil || string(v.Data) != some[0] {
					t.Error(err, getErr, string(v.Data))
				}
				for _, key := range some {
					if string(out[key].Value.Data) != key {
						t.Errorf("%s has %q", key, out[key].Value.Data)
					}
				}
			}
		})
	}
	readers.Wait()
}

// BenchmarkGetMultiHit reads 100 keys at once, with 8 goroutines for each processor.
func BenchmarkGetMultiHit(b *testing.B) {
	c := testnode.Start(b).Client(b)
	ctx := context.Background()
	var keys []string
	for i := range 100 {
		keys = append(keys, fmt.Sprintf("product:%06d", i))
		_, err := c.Get(ctx, keys[i], constant(string(make([]byte, 100))))
		require.NoError(b, err)
	}
	b.ReportAllocs()
	b.SetParallelism(8)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := c.GetMulti(ctx, keys, nil); err != nil {
				b.Error(err)
			}
		}
	})
}
