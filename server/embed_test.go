package server_test

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard/single"
)

// TestEmbeddedServer uses each name that the package's comment promises to other programs.
func TestEmbeddedServer(t *testing.T) {
	options := single.Options{Shards: 4, ClusterID: "embedded"}
	for name, open := range map[string]func() (*single.Keeper, error){
		"on disk":   func() (*single.Keeper, error) { return single.Open(t.TempDir(), options) },
		"ephemeral": func() (*single.Keeper, error) { return single.Ephemeral(options, true) },
	} {
		t.Run(name, func(t *testing.T) {
			keeper, err := open()
			require.NoError(t, err)
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			s, err := server.New(server.Config{
				Listen: server.NoPort, Listener: listener, Memory: 64 << 20, MaxItem: 1 << 20,
				Keeper: keeper, NoSuccessor: true, Logger: slog.New(slog.DiscardHandler),
			})
			require.NoError(t, err)
			served := make(chan error, 1)
			go func() { served <- s.Serve() }()

			conn, err := net.Dial("tcp", s.Addr().String())
			require.NoError(t, err)
			_, err = io.WriteString(conn, "set k 0 0 1\r\nv\r\n")
			require.NoError(t, err)
			reply, err := bufio.NewReader(conn).ReadString('\n')
			require.NoError(t, err)
			require.Equal(t, "STORED\r\n", reply)

			require.NoError(t, conn.Close())
			require.NoError(t, s.Stop(t.Context()))
			require.NoError(t, <-served)
			require.NoError(t, keeper.Close())
		})
	}
}
