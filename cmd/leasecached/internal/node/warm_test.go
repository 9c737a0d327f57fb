package node

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/warmfile"
)

var outageLine = regexp.MustCompile(`msg="invalidations could not reach this node [^"]*leasectl flush[^"]*" unreachable_for=(\S+) since=(\S+)`)

// A start that loads values tells the operator for how long invalidations could not reach the node.
func TestWarmStartLogsTheOutage(t *testing.T) {
	dir := t.TempDir()
	// start returns a node that serves keys, and its reply to the request.
	start := func(request string, more ...string) (h *harness, stop func() error, reply string) {
		h = newRealHarness()
		stop = h.start(t, append(more, "--data-dir", dir, "--shards", "4", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--cluster", "127.0.0.1:0", "--stop-delay", "0s")...)
		require.Eventually(t, func() bool {
			status, _ := statusOf(t, h.service, "/readyz")
			return status == http.StatusOK
		}, time.Minute, 10*time.Millisecond)
		nc, err := net.Dial("tcp", h.Addr())
		require.NoError(t, err)
		defer nc.Close()
		require.NoError(t, nc.SetDeadline(time.Now().Add(time.Minute)))
		_, err = io.WriteString(nc, request)
		require.NoError(t, err)
		reply, err = bufio.NewReader(nc).ReadString('\n')
		require.NoError(t, err)
		return h, stop, reply
	}
	// outage makes a warm start and returns what it logs.
	outage := func() (length time.Duration, since time.Time) {
		h, stop, reply := start("get k\r\n", "--warm-restart", "15m")
		require.Equal(t, "VALUE k 0 1\r\n", reply)
		require.NoError(t, stop())
		lines := outageLine.FindAllStringSubmatch(h.stderr.String(), -1)
		require.Len(t, lines, 1, h.stderr.String())
		length, err := time.ParseDuration(lines[0][1])
		require.NoError(t, err)
		since, err = time.Parse(time.RFC3339, lines[0][2])
		require.NoError(t, err)
		return length, since
	}

	h, stop, reply := start("set k 0 0 1\r\nv\r\n")
	require.Equal(t, "STORED\r\n", reply)
	stopping := time.Now().Truncate(time.Millisecond)
	require.NoError(t, stop())
	require.NotRegexp(t, outageLine, h.stderr.String(), "a first start loads nothing")
	var saving time.Time
	editHead(t, dir, func(head map[string]any) {
		require.NoError(t, saving.UnmarshalText([]byte(head["At"].(string))))
		require.Contains(t, head, "ServedUntil")
	})
	const down = 200 * time.Millisecond
	time.Sleep(down)
	length, since := outage()
	require.WithinRange(t, since, stopping, saving)
	require.GreaterOrEqual(t, length, down)
	require.LessOrEqual(t, length, time.Since(stopping))

	// The outage begins before the values are saved.
	earlier := time.Now().Add(-time.Minute).Truncate(time.Second)
	editHead(t, dir, func(head map[string]any) { head["ServedUntil"] = earlier })
	length, since = outage()
	require.WithinDuration(t, earlier, since, 0)
	require.GreaterOrEqual(t, length, time.Minute)

	// The files of the first releases have only the time of saving.
	earlier = time.Now().Add(-2 * time.Minute).Truncate(time.Second)
	editHead(t, dir, func(head map[string]any) { delete(head, "ServedUntil"); head["At"] = earlier })
	length, since = outage()
	require.WithinDuration(t, earlier, since, 0)
	require.GreaterOrEqual(t, length, 2*time.Minute)

	// The values of 0.15.0 load whole, but only once.
	editHead(t, dir, func(head map[string]any) { delete(head, "GuardedFirst") })
	h, stop, reply = start("get k\r\n")
	require.Equal(t, "VALUE k 0 1\r\n", reply)
	require.NoError(t, stop())
	require.Regexp(t, outageLine, h.stderr.String())
	for _, setting := range []string{"auto", "0"} {
		h, stop, reply = start("add k 0 0 1\r\nv\r\n", "--warm-restart", setting)
		require.Equal(t, "STORED\r\n", reply)
		require.NoError(t, stop())
		require.NotRegexp(t, outageLine, h.stderr.String(), "this start has no values that could be stale")
	}
}

// editHead changes the first frame of the saved values in dir.
func editHead(t *testing.T, dir string, edit func(head map[string]any)) {
	t.Helper()
	file, err := warmfile.Open(dir, warmfile.Name)
	require.NoError(t, err)
	defer file.Close()
	frame, err := file.Read()
	require.NoError(t, err)
	var head map[string]any
	decoder := json.NewDecoder(bytes.NewReader(frame))
	decoder.UseNumber()
	require.NoError(t, decoder.Decode(&head))
	edit(head)
	require.NoError(t, warmfile.Write(dir, warmfile.Name, func(write func([]byte) error) error {
		frame, err := json.Marshal(head)
		for ; err == nil; frame, err = file.Read() {
			require.NoError(t, write(frame))
		}
		require.ErrorIs(t, err, io.EOF)
		return nil
	}))
}
