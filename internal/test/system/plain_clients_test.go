package system

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/wire"
)

// plainClient returns a function that sends a request to a node, and returns its reply.
func plainClient(t *testing.T, addr string) func(format string, args ...any) wire.Reply {
	conn := &wire.Pipeline{Addr: addr, Timeout: patience}
	t.Cleanup(conn.Close)
	return func(format string, args ...any) wire.Reply {
		t.Helper()
		require.NoError(t, conn.Send(fmt.Appendf(nil, format+"\r\n", args...)))
		reply, err := conn.Receive()
		require.NoError(t, err)
		return reply
	}
}

// requireFinding waits until doctor prints a text, whatever its line breaks are.
func requireFinding(t *testing.T, p *process.Process, text string) {
	t.Helper()
	require.Eventually(t, func() bool {
		out, _ := exec.Command(process.Binary(t, "leasectl"), "doctor", "--server", p.Admin).Output() // a finding is an exit code too
		return strings.Contains(strings.Join(strings.Fields(string(out)), " "), text)
	}, patience, 100*time.Millisecond, text)
}

func TestPlainStoresAfterACrash(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	o := process.Options{DataDir: process.DataDir(t), Flags: []string{"--shards", "1", "--lease-only", "price:"}}
	p := process.Start(t, o)
	require.Equal(t, "HD", plainClient(t, p.Listen)("lw price:1 F").Code())
	require.NoError(t, p.Kill())

	p = process.Start(t, o)
	ask := plainClient(t, p.Listen)
	require.Equal(t, "STORED", ask("add session 0 0 1\r\n1").Code())
	require.Equal(t, "2", ask("incr session 1").Code())
	require.Equal(t, "2", string(ask("mg session v").Data))
	require.Equal(t, "ME", ask("me session").Code())
	require.Equal(t, "QU X", ask("lg session v").String())
	require.Equal(t, "NOT_STORED", ask("set price:1 0 0 1\r\n1").Code())

	token, _ := ask("lg price:1 D").Flag("L")
	require.Equal(t, "HD", ask("lf price:1 L%s", token).Code())
	require.Equal(t, "2", string(ask("lg session v").Data), "a fence removes no plain value")
}

func TestNodesWithDifferentItemSizes(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	limited := func(size string) process.Options {
		return process.Options{Flags: faultFlags("--max-item-size", size, "--memory", "512MiB", "--session-ttl", longSession.String())}
	}
	c := process.StartCluster(t, limited("64KiB"), limited("16MiB"))
	c.AwaitEven()
	var keys [2]string
	for i := range keys {
		owned, err := c.Owned(i, 0)
		require.NoError(t, err)
		keys[i] = keyOf("size", owned[0])
	}
	small, large := plainClient(t, c.Listen(0)), plainClient(t, c.Listen(1))
	set := func(key string, size int) string {
		return large("set %s 0 0 %d\r\n%s", key, size, strings.Repeat("x", size)).String()
	}
	for _, size := range []int{100 << 10, 1500 << 10} {
		require.Equal(t, "STORED", set(keys[0], 1))
		require.Equal(t, "SERVER_ERROR object too large for cache", set(keys[0], size))
		require.Equal(t, "EN", small("mg %s", keys[0]).Code(), "the old value is gone")
	}
	require.Equal(t, "STORED", set(keys[1], 9<<20))
	for _, read := range []string{"mg %s v", "get %s", "get absent %s"} {
		require.Contains(t, []string{"EN", "END"}, small(read, keys[1]).String())
	}
	requireFinding(t, c.Nodes[0], "different values of --max-item-size")

	require.Equal(t, "STORED", set(keys[1], 1500<<10))
	require.Equal(t, "STORED", set(keys[1]+"x", 1))
	leasectl(t, c.Nodes[0], "drain", "n2")
	leasectl(t, c.Nodes[0], "moves", "--wait")
	require.Equal(t, "EN", small("mg %s", keys[1]).Code())
	require.Equal(t, "HD", small("mg %sx", keys[1]).Code())
	require.NotContains(t, c.Nodes[0].Log()+c.Nodes[1].Log(), "damaged frame")
}
