package client

import (
	"context"
	"errors"
	"math"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestReadyLeavesNothingForTheFirstReads(t *testing.T) {
	fs := newFakes(t, 3)
	fence := new(checker)
	c := fs.client(func(o *Options) { o.Fencer = fence })
	require.NoError(t, c.Ready(testCtx(t)))
	for node := range 3 {
		key := fs.key(node, 0)
		require.NotNil(t, c.router.Owner([]byte(key)).Reads.LeastLoaded())
		get(t, c, key)
	}
	require.EqualValues(t, 1, fence.asked.Load())
}

func TestReadyNamesWhatIsWrong(t *testing.T) {
	fs := newFakes(t, 2)
	wrong := process.ReserveAddr(t)
	c := fs.client(func(o *Options) { o.Addrs = append(o.Addrs, wrong) })
	require.ErrorContains(t, c.Ready(testCtx(t)), wrong)
	get(t, c, "k")

	for _, rejection := range []error{ErrLogin, ErrTLS} {
		c = fs.client(func(o *Options) {
			o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if addr == fs.addr(1) { // other nodes would forward its requests
					return nil, rejection
				}
				return new(net.Dialer).DialContext(ctx, "tcp", addr)
			}
		})
		require.ErrorIs(t, c.Ready(testCtx(t)), rejection)
	}

	fence := new(checker)
	fence.missing.Store(true)
	c = fs.client(func(o *Options) { o.Fencer = fence })
	require.ErrorContains(t, c.Ready(testCtx(t)), "leasectl fence install")
	fence.missing.Store(false)
	require.NoError(t, c.Ready(testCtx(t)))
}

// failingChecker calls fail for each question.
type failingChecker struct {
	checker
	fail func(ctx context.Context, question int32) error
}

func (k *failingChecker) Installed(ctx context.Context, _ string, _ uint32) error {
	return k.fail(ctx, k.asked.Add(1))
}

func TestReadyKeepsTrying(t *testing.T) {
	t.Parallel()
	refused := fencing.Unanswered{Err: errors.New("too many connections")}
	clientWith := func(fail func(context.Context, int32) error) *Client {
		return newFake(t).client(func(o *Options) {
			o.Fencer = &failingChecker{fail: fail}
			o.RequestTimeout = time.Second
		})
	}
	failsUntil := func(last int32) *Client {
		return clientWith(func(_ context.Context, question int32) error {
			if question <= last {
				return refused
			}
			return nil
		})
	}
	require.NoError(t, failsUntil(4).Ready(testCtx(t)))
	require.NoError(t, failsUntil(1).Ready(context.Background()), "the first questions may use up the role's connections")

	err := failsUntil(math.MaxInt32).Ready(context.Background())
	require.ErrorIs(t, err, refused)
	require.NotContains(t, err.Error(), "leasectl")

	slowLogin := clientWith(func(ctx context.Context, _ int32) error { return nap.Sleep(ctx, 1200*time.Millisecond) })
	require.NoError(t, slowLogin.Ready(testCtx(t)))

	var dials atomic.Int32
	lateNode := newFake(t).client(func(o *Options) {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if dials.Add(1) <= 3 {
				return nil, syscall.ECONNREFUSED
			}
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	})
	require.NoError(t, lateNode.Ready(testCtx(t)))
}
