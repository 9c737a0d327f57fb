package system

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// A connection above the limit gets an error, and the others stay open.
func TestMaxConnections(t *testing.T) {
	t.Parallel()
	p := process.Start(t, process.Options{Flags: []string{"--max-connections", "2"}})
	a, b := dial(t, p.Listen), dial(t, p.Listen)
	require.Equal(t, []string{"MN"}, send(t, a, "mn\r\n", 1))
	require.Equal(t, []string{"MN"}, send(t, b, "mn\r\n", 1))
	for range 100 {
		require.Equal(t, []string{"ERROR Too many open connections"}, send(t, dial(t, p.Listen), "", 1))
	}
	require.Equal(t, []string{"MN"}, send(t, a, "mn\r\n", 1))
	_, metrics := fetch(t, p, "/metrics")
	require.Contains(t, string(metrics), `leasecache_connections_closed_total{reason="too many"} 100`)
}

// A client of the binary protocol that reconnects without end causes one log line.
func TestBinaryClientsInLog(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	p := process.Start(t, process.Options{})
	for range 100 {
		c, err := net.Dial("tcp", p.Listen)
		require.NoError(t, err)
		require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
		_, err = c.Write([]byte{0x80})
		require.NoError(t, err)
		_, err = c.Read(make([]byte, 1))
		require.Error(t, err)
		require.NoError(t, c.Close())
	}
	requireLogs(t, p, "binary protocol")
	require.Equal(t, 1, strings.Count(p.Log(), "binary protocol"))
	require.Contains(t, p.Log(), "switch it to the text (ascii) or meta protocol")
}
