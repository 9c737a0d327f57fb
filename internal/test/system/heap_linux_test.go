package system

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestMemoryUnderLargeRequests: the store is full, and many connections have large requests and replies
// in flight. The process stays within --memory plus the budget for connections, and releases the memory when
// the connections close.
func TestMemoryUnderLargeRequests(t *testing.T) {
	process.NeedsQuiet(t)
	if process.RaceEnabled {
		t.Skip("the race detector takes memory, too")
	}
	const (
		memory = int64(64 << 20)
		share  = 14 << 20 // of connections, and of allocations while the garbage collector runs
		conns  = 500
	)
	p := process.Start(t, process.Options{Flags: []string{"--memory", "64MiB", "--ephemeral", "--io", "auto"}})
	c := dial(t, p.Listen)
	small := strings.Repeat("x", 100)
	var fill bytes.Buffer
	for i := range 600_000 {
		fmt.Fprintf(&fill, "set key-%010d 0 0 100 noreply\r\n%s\r\n", i, small)
	}
	_, err := c.Write(fill.Bytes())
	require.NoError(t, err)
	require.Equal(t, []string{"MN"}, send(t, c, "mn\r\n", 1))
	require.Less(t, resident(t, p), memory, "full")

	block := strings.Repeat("y", 60_000)
	for range 2 {
		most, served := int64(0), 0
		all := make([]net.Conn, conns)
		for i := range all {
			all[i] = dial(t, p.Listen)
		}
		for range 3 {
			// Half of each request first, so that the server has to buffer it.
			for _, half := range []string{"set big 0 0 60000\r\n" + block[:30_000], block[30_000:] + "\r\nget big\r\nmn\r\n"} {
				for _, c := range all {
					_, _ = io.WriteString(c, half) // fails on a rejected connection
				}
				most = max(most, resident(t, p))
			}
			for _, c := range all {
				served += wholeReply(c)
			}
			most = max(most, resident(t, p))
		}
		t.Logf("%d MiB; %d of %d served", most>>20, served, 3*conns)
		require.Less(t, most, memory*21/20+share, "with %d connections", conns)
		require.NotZero(t, served)
		for _, c := range all {
			require.NoError(t, c.Close())
		}
		limit := patience
		if process.QuietMachine() {
			limit = 5 * time.Second
		}
		require.Eventually(t, func() bool { return resident(t, p) < memory }, limit, 50*time.Millisecond, "the memory is not released")
	}
}

// wholeReply returns 1 if all replies of a connection arrived, up to the one to mn.
func wholeReply(c net.Conn) int {
	lines := bufio.NewScanner(c)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if lines.Text() == "MN" {
			return 1
		}
	}
	return 0
}
