package system

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestIdleTimeout(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	p := process.Start(t, process.Options{Flags: []string{"--idle-timeout", "300ms"}})
	c := dial(t, p.Listen)
	begun := time.Now()
	require.Equal(t, []string{"MN"}, send(t, c, "mn\r\n", 1))
	_, err := io.Copy(io.Discard, c)
	require.NoError(t, err)
	require.Greater(t, time.Since(begun), 250*time.Millisecond)
	_, metrics := fetch(t, p, "/metrics")
	require.Contains(t, string(metrics), `leasecache_connections_closed_total{reason="idle"} 1`)
}
