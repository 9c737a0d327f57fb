package fencing

import (
	"context"
	"errors"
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
		r := New(Config{
			Router: router,
			Many:   func(context.Context, string, map[uint32]uint64) ([]uint32, error) { return nil, errors.ErrUnsupported },
			One: func(_ context.Context, _ string, _ uint32, token uint64) error {
				time.Sleep(time.Second)
				tokens = append(tokens, token)
				return nil
			},
		})
		defer router.Close(func() {})
		var readers sync.WaitGroup
		for token := uint64(1); token <= 20; token++ {
			need := Need{Cluster: conn.Cluster{Shards: 1}, Key: "k", Token: token, Length: time.Hour}
			readers.Go(func() { assert.NoError(t, r.Raise(t.Context(), need, time.Hour, time.Hour)) })
			synctest.Wait()
		}
		readers.Wait()
		require.Equal(t, []uint64{1, 20}, tokens, "the first reader's token, then the highest one")
		require.Empty(t, r.last)
	})
}
