package client_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
)

// dialWebServer returns a connection that answers as a node's admin port does.
func dialWebServer(context.Context, string) (net.Conn, error) {
	mine, servers := net.Pipe()
	go func() {
		defer servers.Close()
		if _, err := servers.Read(make([]byte, 4096)); err == nil {
			_, _ = io.WriteString(servers, "HTTP/1.1 400 Bad Request\r\n\r\n") // the client may have left
		}
	}()
	return mine, nil
}

func TestTheAdminPortIsLoggedOnceAMinute(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log process.Output
		c, err := client.New(client.Options{Addr: "cache1:11212", Dial: dialWebServer, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		require.NoError(t, err)
		defer c.Close()
		for began := time.Now(); time.Since(began) < 150*time.Second; time.Sleep(100 * time.Millisecond) {
			_, err := c.Get(t.Context(), "key", constant("value"))
			require.NoError(t, err)
		}
		require.Contains(t, log.String(), "admin port")
		require.LessOrEqual(t, strings.Count(log.String(), "\n"), 3, log.String())
	})
}
