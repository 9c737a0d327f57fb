package client

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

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
