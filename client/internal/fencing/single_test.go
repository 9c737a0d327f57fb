package fencing

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

type fencerFunc func(token uint64)

func (f fencerFunc) Fence(_ context.Context, _ string, _ uint32, token uint64) error {
	f(token)
	return nil
}

func TestReadersShareTheNextFence(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		router := routing.New(routing.Config{
			Config: conn.Config{
				Dial:     func(context.Context, string) (net.Conn, error) { return nil, io.EOF },
				NewError: func(_ string, _ bool, cause error) error { return cause },
			},
			Addrs: []string{"node:1"}, PoolSize: 1, Logger: slog.New(slog.DiscardHandler),
			Unanswered: func(error) (sent, ok bool) { return false, false },
		})
		var tokens []uint64
		f := New(Config{Router: router, Fencer: fencerFunc(func(token uint64) {
			time.Sleep(time.Second)
			tokens = append(tokens, token)
		})})
		defer router.Close(func() {})
		var readers sync.WaitGroup
		for token := uint64(1); token <= 20; token++ {
			wanted := need{cluster: conn.Cluster{Shards: 1}, key: "k", token: token, length: time.Hour}
			readers.Go(func() {
				_, err := f.raise(t.Context(), wanted, time.Hour, time.Hour)
				assert.NoError(t, err)
			})
			synctest.Wait()
		}
		readers.Wait()
		require.Equal(t, []uint64{1, 20}, tokens, "the first reader's token, then the highest one")
		require.Empty(t, f.last)
	})
}
