package system

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// memcachedTool returns the path of memcached-tool, a Perl script, or "" if it cannot run.
func memcachedTool(t *testing.T) string {
	t.Helper()
	if _, err := process.LookPath(t, "perl"); err != nil {
		return ""
	}
	for _, path := range []string{"/usr/share/memcached/scripts/memcached-tool", "/usr/bin/memcached-tool"} {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

func dialBuffered(t *testing.T, p *process.Process) (net.Conn, *bufio.Reader) {
	t.Helper()
	c := dial(t, p.Listen)
	return c, bufio.NewReader(c)
}

// The dump of memcached-tool is a script of add commands. Sent to another server, it restores the items.
func TestMemcachedToolDump(t *testing.T) {
	process.NeedsInstalled(t, "perl")
	t.Parallel()
	if memcachedTool(t) == "" {
		t.Log("no memcached-tool: only TestLargeDump tests dumps")
		return
	}
	first, second := process.Start(t, process.Options{}), process.Start(t, process.Options{})
	c, r := dialBuffered(t, first)
	const items = 500
	for i := range items {
		_, err := fmt.Fprintf(c, "set item:%d/%% %d 0 %d noreply\r\n%0*d\r\n", i, i, 1+i%50, 1+i%50, i%10)
		require.NoError(t, err)
	}
	_, err := io.WriteString(c, "set dated 0 10000 1\r\nx\r\nmg stub N100\r\nlg leased\r\nset gone 0 -1 1\r\nx\r\n")
	require.NoError(t, err)
	for _, want := range []string{"STORED", "HD W", "LE L", "STORED"} {
		line, err := r.ReadString('\n')
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(line, want), "%q", line)
	}

	keys := tool(t, first, "keys")
	require.Equal(t, items+1, strings.Count(keys, "key="))
	require.Equal(t, items+1, strings.Count(keys, "\n"))

	script := tool(t, first, "dump")
	require.Equal(t, items+1, strings.Count(script, "add "))
	c, r = dialBuffered(t, second)
	_, err = io.WriteString(c, script+"mn\r\n")
	require.NoError(t, err)
	for range items + 1 {
		line, err := r.ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, "STORED\r\n", line)
	}
	line, err := r.ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "MN\r\n", line)
	again := tool(t, second, "dump")
	adds := func(script string) []string {
		return strings.Split(strings.TrimSuffix("\r\n"+script, "\r\n"), "\r\nadd ")
	}
	require.ElementsMatch(t, adds(script), adds(again))

	// This comes last, because the tool leaves while the dump goes on. Another dump could get BUSY, on which the tool hangs.
	require.Equal(t, 9, strings.Count(tool(t, first, "keys", "10"), "key="), "memcached-tool counts the OK")
}

// tool runs memcached-tool. The deadline is needed because the tool hangs on a reply that it does not
// understand.
func tool(t *testing.T, p *process.Process, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, "perl", append([]string{memcachedTool(t), p.Listen}, args...)...).Output()
	require.NoError(t, err)
	return string(out)
}

// A dump during writes lists each item that stays exactly once.
func TestLargeDump(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	p := process.Start(t, process.Options{Flags: []string{"--memory", "256MiB"}})
	c, r := dialBuffered(t, p)
	const items, batch = 200_000, 10_000 // under the race detector, a busy machine needs longer for all than one reply may take
	for first := 0; first < items; first += batch {
		var sets []byte
		for i := range batch {
			sets = fmt.Appendf(sets, "set %0100d 0 0 1 noreply\r\nx\r\n", first+i)
		}
		_, err := c.Write(append(sets, "mn\r\n"...))
		require.NoError(t, err)
		line, err := r.ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, "MN\r\n", line)
	}

	writer, _ := dialBuffered(t, p)
	written := make(chan struct{})
	go func() {
		defer close(written)
		for i := 0; ; i++ {
			if _, err := fmt.Fprintf(writer, "set new%d 0 0 1 noreply\r\nx\r\ndelete new%d noreply\r\n", i, i-10); err != nil {
				return
			}
		}
	}()
	_, err := io.WriteString(c, "lru_crawler mgdump all\r\n")
	require.NoError(t, err)
	line, err := r.ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "OK\r\n", line)
	seen := make(map[string]bool, items)
	for {
		line, err := r.ReadString('\n')
		require.NoError(t, err)
		if line == "EN\r\n" {
			break
		}
		require.False(t, seen[line], "%q twice", line)
		if !strings.HasPrefix(line, "mg new") {
			seen[line] = true
		}
	}
	require.Len(t, seen, items)
	require.NoError(t, writer.Close())
	<-written
}

func TestDumpsListAllNodesAndTheDisk(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	c := process.StartCluster(t, warmNode(withTier(t.TempDir())...), warmNode(withTier(t.TempDir())...))
	c.AwaitEven()
	n1 := c.Nodes[0]
	keys := storeValues(t, n1, numbered("k", 2*beyondMemory))
	awaitMetric(t, n1, "disk_tier_writes_total", 1)
	nc, replies := dialBuffered(t, n1)
	keyIn := regexp.MustCompile(`^(?:key=|mg |ITEM )(k\d+)`)
	list := func(request string) (listed []string, last string) {
		_, err := fmt.Fprint(nc, request, "\r\n")
		for err == nil {
			last, err = replies.ReadString('\n')
			if m := keyIn.FindStringSubmatch(last); m != nil {
				listed = append(listed, m[1])
				require.NotContains(t, last, "cas=0")
			} else if last != "OK\r\n" {
				break
			}
		}
		require.NoError(t, err)
		slices.Sort(listed)
		return listed, last
	}
	ends := map[string]string{"lru_crawler metadump all": "END\r\n", "lru_crawler mgdump all": "EN\r\n", "stats cachedump 1 0": "END\r\n"}
	for request, end := range ends {
		listed, last := list(request)
		// On a busy machine n2 may miss the deadline of a query, and the error asks for a retry.
		for began := time.Now(); strings.Contains(last, "no reply before the deadline") && time.Since(began) < patience; {
			listed, last = list(request)
		}
		require.Equal(t, end, last)
		require.Len(t, slices.Compact(slices.Clone(listed)), len(listed))
		require.Greater(t, float64(len(listed)), metric(t, n1, "leasecache_items")+metric(t, c.Nodes[1], "leasecache_items"))
		unlisted := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { _, found := slices.BinarySearch(listed, key); return found })
		require.Zero(t, hitsOf(t, n1, unlisted), request) // a slow disk may have dropped some
	}
	require.NoError(t, c.Nodes[1].Kill())
	for request := range ends {
		_, last := list(request)
		require.Contains(t, last, "SERVER_ERROR unavailable: cannot list the keys of n2")
	}
}
