package transport_test

import (
	"context"
	"flag"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard/single"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The flags of package server. They apply to the connections that the server itself serves in a
// test.
var (
	loops = flag.Int("server.loops", process.EventLoops(), "event loops for connections; 0 is a goroutine for each")
	ring  = flag.Bool("server.ring", true, "event loops use io_uring where they may")
)

// The tests inside the package cannot import package server, which imports it.
func init() { transport.StartServer, transport.StartAdmitting = startServer, startAdmitting }

func startServer(t testing.TB, turn int, stall time.Duration, memory int64) (*transport.Transport, net.Addr) {
	return serve(t, server.Config{Memory: memory, StallTimeout: stall, Turn: turn, Loops: *loops})
}

func startAdmitting(t testing.TB, a transport.Admission, loops int, login bool) (*transport.Transport, net.Addr) {
	if loops > 0 {
		process.NeedsLinux(t, "event loops")
	}
	c := server.Config{Memory: 256 << 20, Admission: a, Loops: loops}
	if login {
		c.AuthFile = filepath.Join(t.TempDir(), "users")
		require.NoError(t, os.WriteFile(c.AuthFile, []byte("ann:secret\n"), 0o600))
	}
	return serve(t, c)
}

func serve(t testing.TB, c server.Config) (*transport.Transport, net.Addr) {
	keeper, err := single.Ephemeral(single.Options{Shards: 16, ClusterID: "test"}, true)
	require.NoError(t, err)
	c.Listen, c.Ring, c.Version, c.Keeper, c.Logger = "127.0.0.1:0", *ring, "test", keeper, slog.New(slog.DiscardHandler)
	s, err := server.New(c)
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		require.NoError(t, s.Stop(ctx))
		require.NoError(t, <-served)
		require.NoError(t, keeper.Close())
	})
	// the field is not exported
	return (*transport.Transport)(reflect.ValueOf(s).Elem().FieldByName("transport").UnsafePointer()), s.Addr()
}
