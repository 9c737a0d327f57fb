package sqlfence_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/single"
)

// cache is a server with a data directory, which can be restarted.
type cache struct {
	id, dir, addr string
	stop          func()
}

// newCache returns a cache that may share its database with others, as those of clienttest.
func newCache(t *testing.T) *cache { return newCluster(t, "clienttest-"+rand.Text()) }

func newCluster(t *testing.T, id string) *cache {
	c := &cache{id: id, dir: filepath.Join(t.TempDir(), "data"), addr: process.ReserveAddr(t)}
	c.start(t)
	t.Cleanup(func() { c.stop() })
	return c
}

func (c *cache) start(t *testing.T) {
	keeper, err := single.Open(c.dir, single.Options{Shards: shards, ClusterID: c.id})
	require.NoError(t, err)
	config := server.Config{Listen: c.addr, Memory: 64 << 20, Keeper: keeper, Logger: slog.New(slog.DiscardHandler)}
	var s *server.Server
	require.Eventually(t, func() bool {
		s, err = server.New(config)
		return !errors.Is(err, syscall.EADDRINUSE) // another process may use the port for a moment
	}, time.Minute, 20*time.Millisecond)
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	c.addr = s.Addr().String()
	c.stop = sync.OnceFunc(func() { // it is called again if the next start fails
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := errors.Join(s.Stop(ctx), <-served, keeper.Close()); err != nil {
			t.Error(err)
		}
	})
}

// client returns a client that raises the fence of s, after it has installed that.
func (c *cache) client(t *testing.T, s *source, change ...func(*client.Options)) *client.Client {
	o := client.Options{
		Addr: c.addr, Fencer: &s.Fence, Intent: time.Minute,
		DialTimeout: time.Minute, RequestTimeout: time.Minute, StallTimeout: time.Minute, // for a busy machine
	}
	for _, fn := range change {
		fn(&o)
	}
	to, err := client.New(o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, to.Close()) })
	info, err := to.Cluster(ctx(t))
	require.NoError(t, err)
	require.NoError(t, s.Install(ctx(t), info.ID, info.Shards))
	return to
}

// inShard returns a key of a shard.
func inShard(want uint32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key", i); uint32(shard.Of([]byte(key), shards)) == want {
			return key
		}
	}
}

// stalled is a connection whose next reply arrives only after the function from a channel has returned.
type stalled struct {
	net.Conn
	next <-chan func()
}

func (s stalled) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	select {
	case meanwhile := <-s.next:
		meanwhile()
	default:
	}
	return n, err
}
