package cache_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// recovers checks that a failed read has left nothing behind: another program reads the value, and caches it.
func recovers(t *testing.T, node *testnode.Node, kind string) {
	t.Helper()
	c := connect(t, node)
	values := cache.New(c, kind, func(context.Context, int) (string, error) { return "right", nil })
	for range 2 {
		got, err := values.Get(prompt(t), 1)
		require.NoError(t, err)
		require.Equal(t, "right", got)
	}
	stats := c.Stats()
	require.Equal(t, []uint64{1, 1}, []uint64{stats.Loads, stats.Fills})
}

func TestLoadersAndCodecsThatFail(t *testing.T) {
	broken := errors.New("broken")
	type loader = func(context.Context, int) (string, error)
	works := func(context.Context, int) (string, error) { return "x", nil }
	encodes := func(v any) ([]byte, error) { return []byte(v.(string)), nil }
	decodes := func([]byte, any) error { return nil }
	for name, test := range map[string]struct {
		load  loader
		codec cache.Option
		want  error
		text  string
	}{
		"error":       {func(context.Context, int) (string, error) { return "", broken }, nil, broken, ""},
		"panic":       {func(context.Context, int) (string, error) { panic(broken) }, nil, broken, "fault_test.go"},
		"other panic": {func(context.Context, int) (string, error) { panic("oh") }, nil, cache.ErrPanic, "oh"},
		"Goexit":      {func(context.Context, int) (string, error) { runtime.Goexit(); return "", nil }, nil, cache.ErrPanic, ""},

		"marshal":          {works, cache.Codec(func(any) ([]byte, error) { return nil, broken }, decodes), cache.ErrCodec, "broken"},
		"marshal panics":   {works, cache.Codec(func(any) ([]byte, error) { panic(broken) }, decodes), cache.ErrCodec, "fault_test.go"},
		"unmarshal":        {works, cache.Codec(encodes, func([]byte, any) error { return broken }), cache.ErrCodec, "broken"},
		"unmarshal panics": {works, cache.Codec(encodes, func([]byte, any) error { panic(broken) }), cache.ErrCodec, "fault_test.go"},
	} {
		t.Run(name, func(t *testing.T) {
			node := testnode.Start(t)
			var options []cache.Option
			if test.codec != nil {
				options = append(options, test.codec)
			}
			var loads atomic.Int64
			values := cache.New(strict(t, node), "value", func(ctx context.Context, id int) (string, error) {
				loads.Add(1)
				return test.load(ctx, id)
			}, options...)
			for range 2 {
				_, err := values.Get(testCtx(t), 1)
				require.ErrorIs(t, err, test.want)
				require.ErrorContains(t, err, test.text)
				_, err = values.GetMany(testCtx(t), []int{1})
				require.ErrorIs(t, err, test.want)
			}
			require.EqualValues(t, 4, loads.Load())
			recovers(t, node, "value")
		})
	}
}

// A loader that never returns, whatever happens to its context, keeps neither its caller nor the lease.
func TestLoaderThatHangs(t *testing.T) {
	for _, name := range []string{"Get", "GetMany"} {
		t.Run(name, func(t *testing.T) {
			node := testnode.Start(t)
			end := make(chan struct{})
			ended := make(chan struct{})
			ctx, cancel := context.WithCancel(testCtx(t))
			values := cache.New(connect(t, node), "value", func(context.Context, int) (string, error) {
				defer close(ended)
				cancel()
				<-end
				return "late", nil
			})
			var err error
			if name == "Get" {
				_, err = values.Get(ctx, 1)
			} else {
				_, err = values.GetMany(ctx, []int{1})
			}
			require.ErrorIs(t, err, context.Canceled)
			recovers(t, node, "value")
			close(end)
			<-ended
		})
	}
}

func TestDecoderThatHangs(t *testing.T) {
	c := connect(t, testnode.Start(t))
	for _, many := range []bool{false, true} {
		ctx, cancel := context.WithCancel(testCtx(t))
		values := cache.New(c, "value", func(context.Context, int) (string, error) { return "v", nil }, cache.Codec(
			func(any) ([]byte, error) { return []byte("v"), nil },
			func([]byte, any) error { cancel(); <-t.Context().Done(); return nil },
		))
		var err error
		if many {
			_, err = values.GetMany(ctx, []int{1})
		} else {
			_, err = values.Get(ctx, 1)
		}
		require.ErrorIs(t, err, context.Canceled)
	}
}

func TestValueThatIsTooLarge(t *testing.T) {
	node := testnode.Start(t)
	text := strings.Repeat("x", 2<<20)
	large := cache.New(connect(t, node), "value", func(context.Context, int) (string, error) { return text, nil })
	for range 2 {
		got, err := large.Get(testCtx(t), 1)
		require.NoError(t, err)
		require.Equal(t, len(text), len(got))
	}
	recovers(t, node, "value")
}

// steps is a context that ends when it is used for the n-th time.
type steps struct {
	context.Context
	cancel context.CancelFunc
	left   atomic.Int64
}

func (s *steps) step() {
	if s.left.Add(-1) == 0 {
		s.cancel()
	}
}

func (s *steps) Err() error            { s.step(); return s.Context.Err() }
func (s *steps) Done() <-chan struct{} { s.step(); return s.Context.Done() }

func TestContextEndsAtEachStep(t *testing.T) {
	node := testnode.Start(t)
	c, other := connect(t, node), connect(t, node)
	failed := 0
	for name, read := range map[string]func(ctx context.Context, from *cache.Cache[int, string]) error{
		"Get": func(ctx context.Context, from *cache.Cache[int, string]) error {
			_, err := from.Get(ctx, 1)
			return err
		},
		"GetMany": func(ctx context.Context, from *cache.Cache[int, string]) error {
			_, err := from.GetMany(ctx, []int{1, 2})
			return err
		},
	} {
		for _, outdated := range []bool{false, true} {
			// The number of steps varies, so several reads have to take fewer than n.
			shorter, ended := 0, 0
			for n := int64(1); shorter < 5; n++ {
				kind := fmt.Sprint(name, outdated, n)
				values := cache.New(c, kind, func(context.Context, int) (string, error) { return "right", nil })
				if outdated {
					store(t, c, values.Key(1), "garbage", client.FillOptions{TTL: time.Minute})
				}
				inner, cancel := context.WithCancel(testCtx(t))
				ctx := &steps{Context: inner, cancel: cancel}
				ctx.left.Store(n)
				err := read(ctx, values)
				if inner.Err() == nil {
					shorter++
					require.NoError(t, err)
				} else {
					shorter, ended = 0, ended+1
				}
				if err != nil { // a read whose reply is there may succeed although its context has ended
					failed++
					require.ErrorIs(t, err, context.Canceled)
				}
				cancel()
				got, err := cache.New(other, kind, func(context.Context, int) (string, error) { return "right", nil }).Get(prompt(t), 1)
				require.NoError(t, err, "step %d of %s", n, name)
				require.Equal(t, "right", got)
			}
			require.GreaterOrEqual(t, ended, 3, "a read uses its context for the reply, for the load and after it")
		}
	}
	require.Greater(t, failed, 3, "that ended some reads")
}

// A node that hangs still accepts connections. The check of the parts must not wait all the time for its first reply.
func TestHungNodeLeavesTimeToLoadAValueWithParts(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	node := testnode.Start(t)
	hung, err := net.Listen("tcp", process.ReserveAddr(t))
	require.NoError(t, err)
	defer hung.Close()
	var hangs atomic.Bool
	c := node.Client(t, func(o *client.Options) {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if hangs.Load() {
				addr = hung.Addr().String()
			}
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	})
	prices := cache.New(c, "price", constant(100))
	pages := cache.New(c, "page", prices.Get)
	for range 2 {
		require.Equal(t, 100, get(t, pages, 1))
	}

	hangs.Store(true)
	require.NoError(t, node.Stop())
	for range 2 { // the first read may only find that its connection has ended
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		cents, err := pages.Get(ctx, 1)
		cancel()
		require.NoError(t, err)
		require.Equal(t, 100, cents)
	}
}
