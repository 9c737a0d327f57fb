package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// stopped makes a fake accept connections and reply to nothing, as a process that was stopped does. Its
// requests get their replies when resume is called.
func stopped(f *fake) (resume func()) {
	gate := make(chan struct{})
	f.mu.Lock()
	before := f.answer
	f.mu.Unlock()
	f.handle(func(q query) (string, bool) {
		<-gate
		if before == nil {
			return "", false
		}
		return before(q)
	})
	resume = sync.OnceFunc(func() { close(gate) })
	f.t.Cleanup(resume)
	return resume
}

// TestSilentCacheLeavesTimeForSource: the cache accepts connections and replies to nothing. Every reader gets
// its value from the database before its deadline, the first one too. Soon nothing waits for the cache any
// more, and when it replies again, it is used again.
func TestSilentCacheLeavesTimeForSource(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.on("lg", va("cached", "f0"))
	var log lines
	c := f.client(func(o *Options) {
		o.RequestTimeout = time.Second
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	read := func(limit time.Duration) string {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		v, err := c.Get(ctx, "k", func(ctx context.Context, _ string) (Value, error) {
			return Value{Data: []byte("loaded")}, ctx.Err()
		})
		require.NoError(t, err)
		return string(v.Data)
	}
	require.Equal(t, "cached", read(time.Minute))
	resume := stopped(f)
	start := time.Now()
	require.Equal(t, "loaded", read(4*time.Second), "the first reader does not know yet")
	first := time.Since(start)
	require.Eventually(t, func() bool { return only(c).Silent }, time.Minute, time.Millisecond)

	sent := len(f.seen("lg"))
	start = time.Now()
	for range 100 {
		require.Equal(t, "loaded", read(time.Minute))
	}
	require.Less(t, time.Since(start), first, "a hundred readers together, as nobody waits")
	require.Len(t, f.seen("lg"), sent, "nothing was sent")
	_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
	var te *TransportError
	require.ErrorAs(t, err, &te)
	require.False(t, te.Sent)
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorContains(t, err, "stopped replying")
	require.Equal(t, 1, log.count("is not replying"))

	resume()
	require.Eventually(t, func() bool { return read(time.Minute) == "cached" }, time.Minute, 10*time.Millisecond)
	require.Equal(t, 1, log.count("is replying again"))
}

// TestSilentCacheLeavesTimeForManyKeys: the same for GetMulti.
func TestSilentCacheLeavesTimeForManyKeys(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.on("lg", silent)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	out, err := f.client(func(o *Options) { o.RequestTimeout = time.Minute }).GetMulti(ctx, []string{"a", "b"}, func(ctx context.Context, _ []string) (map[string]Value, error) {
		return map[string]Value{"a": {}, "b": {}}, ctx.Err()
	})
	require.NoError(t, err)
	require.Len(t, out, 2)
}

// TestFirstConnectionLeavesTimeForSource: the same if not even a connection is made, because the network drops
// all packets.
func TestFirstConnectionLeavesTimeForSource(t *testing.T) {
	t.Parallel()
	c, err := New(Options{DialTimeout: time.Minute, RequestTimeout: 30 * time.Second, Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
	defer cancel()
	v, err := c.Get(ctx, "k", func(ctx context.Context, _ string) (Value, error) {
		return Value{Data: []byte("loaded")}, ctx.Err()
	})
	require.NoError(t, err)
	require.Equal(t, "loaded", string(v.Data))
}

// TestSlowCacheIsNotSilent: readers with little time do not wait for a slow reply, but the others get it.
func TestSlowCacheIsNotSilent(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.handle(func(q query) (string, bool) {
		time.Sleep(100 * time.Millisecond)
		return va("cached", "f0"), q.verb == "lg"
	})
	c := f.client(func(o *Options) { o.RequestTimeout = 20 * time.Second })
	for range 5 {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		_, _ = c.Get(ctx, "k", func(context.Context, string) (Value, error) { return Value{}, nil })
		cancel()
		require.Equal(t, "cached", get(t, c, "k"))
		require.False(t, only(c).Silent)
	}
}

// TestSilentOwnerIsReplacedByForwarding: in a cluster other nodes get the requests for a silent one.
func TestSilentOwnerIsReplacedByForwarding(t *testing.T) {
	t.Parallel()
	fs := newFakes(t, 3)
	c := fs.client(func(o *Options) { o.RequestTimeout = 500 * time.Millisecond })
	key := fs.key(1, 0)
	require.Equal(t, key+" of 1", get(t, c, key))
	resume := stopped(fs.list[1])
	_, err := c.GetWithLease(testCtx(t), key, LeaseOptions{Length: time.Second})
	if err != nil { // it had no time left to ask another node
		require.ErrorIs(t, err, ErrUnavailable)
	}
	require.Eventually(t, func() bool {
		_, _ = c.Peek(testCtx(t), "x")
		return c.router.Owner([]byte(key)).Silent
	}, time.Minute, time.Millisecond)
	sent := len(fs.list[1].seen("lg"))
	require.NotContains(t, get(t, c, key), "of 1")
	require.Len(t, fs.list[1].seen("lg"), sent)
	resume()
	require.Eventually(t, func() bool { return get(t, c, key) == key+" of 1" }, time.Minute, 10*time.Millisecond)
}

// TestMappedPortIsEnough: the cluster runs in containers. The client reaches one node through a mapped port,
// and none at the address that the map names. The node forwards all requests.
func TestMappedPortIsEnough(t *testing.T) {
	t.Parallel()
	fs := newFakes(t, 3)
	var log lines
	var failed atomic.Int32
	c := fs.client(func(o *Options) {
		direct := o.Addr
		o.Addr, o.RequireCache = "mapped.example:1", true
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if addr != "mapped.example:1" {
				failed.Add(1)
				return nil, errors.New("no route to host")
			}
			return new(net.Dialer).DialContext(ctx, "tcp", direct)
		}
	})
	for i := range 200 {
		key := fs.key(i%3, i/3)
		require.Equal(t, key+" of 0", get(t, c, key))
	}
	for i := range 3 {
		require.NoError(t, c.Update(testCtx(t), []string{fs.key(i, 0)}, func(context.Context, Intents) error { return nil }))
		require.NoError(t, c.Invalidate(testCtx(t), fs.key(i, 0)))
	}
	fs.change(func(m *shard.Map) { m.Owners[0] = 2 }) // a new map names the same addresses
	c.router.RefreshSoon()
	require.Eventually(t, func() bool { return c.router.Status().MapVersion == 2 }, time.Minute, time.Millisecond)
	for i := range 30 {
		require.Equal(t, fs.key(i%3, 0)+" of 0", get(t, c, fs.key(i%3, 0)))
	}
	require.Equal(t, 1, log.count("cannot reach any node at its address in the shard map"))
	require.Less(t, int(failed.Load()), 60, "the client does not try to connect for each request")
}

// TestNamespaceIsOnlyOnTheWire: two applications with the same keys share a cluster.
func TestNamespaceIsOnlyOnTheWire(t *testing.T) {
	fs := newFakes(t, 2)
	c := fs.client(func(o *Options) { o.Namespace = "shop:" })
	key := "k1"
	for c.shard(&ClusterInfo{Shards: fakeShards}, key)%2 == uint32(shard.Of([]byte(key), fakeShards))%2 {
		key += "1" // a key whose shard differs with the prefix
	}
	owner := fs.list[c.shard(&ClusterInfo{Shards: fakeShards}, key)%2]
	require.Equal(t, ClusterInfo{Shards: fakeShards}.Shard("shop:"+key), c.shard(&ClusterInfo{Shards: fakeShards}, key))
	owner.on("lg", "LE L7 e10000")
	fs.serve(int(c.shard(&ClusterInfo{Shards: fakeShards}, key)%2), owner, func(q query) (string, bool) {
		return "LE L7 e10000", q.verb == "lg"
	})
	_, err := c.Get(testCtx(t), key, func(_ context.Context, got string) (Value, error) {
		require.Equal(t, key, got)
		return Value{Data: []byte("v"), Tags: []string{"red"}}, nil
	})
	require.NoError(t, err)
	require.NoError(t, c.Update(testCtx(t), []string{key}, func(_ context.Context, in Intents) error {
		require.Equal(t, key, in.All()[0].Key)
		require.Equal(t, ClusterInfo{Shards: fakeShards}.Shard("shop:"+key), in.Guards()[0].Shard)
		return nil
	}))
	require.NoError(t, c.Invalidate(testCtx(t), key))
	require.NoError(t, c.InvalidateTag(testCtx(t), "red"))
	require.Zero(t, c.Stats().Moved, "the shard is that of the whole key")
	for _, f := range fs.list {
		for _, q := range f.seen("lg", "ls", "lw", "lc", "ld") {
			require.Equal(t, "shop:"+key, q.key)
			if q.verb == "ls" {
				require.Contains(t, q.flags, "Gshop:red")
			}
		}
		for _, q := range f.seen("lt") {
			require.Equal(t, "shop:red", q.key)
		}
	}
	require.Len(t, owner.seen("ls"), 1)

	_, err = c.Peek(testCtx(t), "")
	require.ErrorIs(t, err, ErrInvalid, "an empty key stays an error")
	for _, bad := range []string{"a b", "a\n", fmt.Sprintf("%033d", 1)} {
		_, err := New(Options{Namespace: bad})
		require.ErrorIs(t, err, ErrInvalid)
	}
}

// lines is a log for concurrent writers.
type lines struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all.Write(b)
}

func (l *lines) count(what string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.all.String(), what)
}
