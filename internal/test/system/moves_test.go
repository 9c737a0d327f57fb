package system

import (
	"bufio"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// rollingCluster is a cluster of three processes. A test stops one at a time.
type rollingCluster struct {
	*process.Cluster
	t     testing.TB
	addrs [3]atomic.Pointer[string] // for clients; nil: the node is stopped
}

func startRollingCluster(t testing.TB, flags ...string) *rollingCluster {
	with := process.Options{Flags: flags}
	c := &rollingCluster{t: t, Cluster: process.StartCluster(t, with, with, with)}
	for i := range c.Nodes {
		c.publish(i)
	}
	c.AwaitEven()
	c.AwaitVoters() // until then all nodes depend on the first: its restart may end their sessions
	return c
}

// publish gives clients the address of a running node.
func (c *rollingCluster) publish(i int) {
	addr := c.Listen(i)
	c.addrs[i].Store(&addr)
}

// restart stops a node, starts it again and waits until it owns its part of the shards.
func (c *rollingCluster) restart(i int) (stopped, even time.Duration) {
	c.t.Helper()
	begin := time.Now()
	c.addrs[i].Store(nil)
	require.NoError(c.t, c.Nodes[i].Stop())
	stopped = time.Since(begin)
	c.Start(i)
	c.publish(i)
	begin = time.Now()
	c.AwaitEven()
	return stopped, time.Since(begin)
}

// lineConn is one connection of a client.
type lineConn struct {
	nc net.Conn
	r  *bufio.Reader
}

func dialLine(addr string) (*lineConn, error) {
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &lineConn{nc, bufio.NewReader(nc)}, nil
}

// send returns the first line of the reply and skips a value.
func (a *lineConn) send(request string) (string, error) {
	if err := a.nc.SetDeadline(time.Now().Add(patience)); err != nil {
		return "", err
	}
	if _, err := a.nc.Write([]byte(request)); err != nil {
		return "", err
	}
	line, err := a.r.ReadString('\n')
	first := strings.TrimSpace(line)
	for more := 0; err == nil && more < 2 && strings.HasPrefix(first, "VALUE"); more++ {
		_, err = a.r.ReadString('\n')
	}
	return first, err
}

func (c *rollingCluster) send(i int, request string) string {
	c.t.Helper()
	return send(c.t, dial(c.t, c.Listen(i)), request, 1)[0]
}

func (c *rollingCluster) epochs() []uint64 {
	c.t.Helper()
	m, err := process.ReadMap(c.Listen(0))
	require.NoError(c.t, err)
	return m.Epochs
}

// TestPlannedMovesKeepIntents restarts all nodes, one after the other. That moves every shard. Intents
// and doubts must survive it, those on tags too, and no other key may come into doubt.
func TestPlannedMovesKeepIntents(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	c := startRollingCluster(t, "--shards", "64", "--session-ttl", longSession.String()) // no session expires on a busy machine
	keys := make(map[shard.ID]string)
	for i := 0; len(keys) < 4; i++ {
		key := fmt.Sprintf("key%d", i)
		keys[shard.Of([]byte(key), 64)] = key
	}
	own := slices.Collect(maps.Values(keys)) // in four shards
	open, doubt, lease, plain := own[0], own[1], own[2], own[3]
	began := c.send(0, "lw "+open+" e60000 F U0123456789abcdef0123\r\n")
	require.Regexp(t, `^HD L\d+ e60000$`, began)
	token := strings.Fields(began)[1]
	require.Regexp(t, `^HD`, c.send(1, "lw "+doubt+" e50 F\r\n"))
	granted := c.send(2, "lg "+lease+"\r\n")
	require.Regexp(t, `^LE L\d+`, granted)
	require.Eventually(t, func() bool { return c.send(0, "lg "+doubt+"\r\n") == "QU X" }, patience, 10*time.Millisecond)

	require.Regexp(t, `^VA 512 e60000$`, c.send(0, "lw x G F e60000 U1\r\n"))
	fillPlain := func() string {
		t.Helper()
		granted := c.send(0, "lg "+plain+"\r\n")
		require.Regexp(t, `^LE L\d+ e\d+$`, granted)
		return c.send(1, "ls "+plain+" 1 "+strings.Fields(granted)[1]+" Gx\r\nv\r\n")
	}

	before := c.epochs()
	for i := range c.Nodes {
		c.restart(i)
		require.Regexp(t, `^QU e\d+$`, c.send(i, "lg "+open+"\r\n"))
		require.Equal(t, "QU X", c.send(i, "lg "+doubt+"\r\n"))
		require.Regexp(t, `^LE L\d+ e\d+$`, c.send(i, "lg "+plain+"\r\n"), "no other key is in doubt")
		require.Equal(t, "HD", strings.Fields(c.send(i, "ld "+plain+"\r\n"))[0])
	}
	after := c.epochs()
	for _, k := range own {
		id := shard.Of([]byte(k), 64)
		require.Greater(t, after[id], before[id], "the shard of %s was not moved", k)
	}

	require.Equal(t, "NS rq", fillPlain(), "the intent on its tag is open")
	require.Equal(t, "HD", c.send(2, "lc x G U1\r\n"))
	require.Equal(t, "HD", fillPlain())
	require.Equal(t, "NS ro", c.send(0, "ls "+lease+" 1 "+strings.Fields(granted)[1]+"\r\nv\r\n"), "leases end")
	require.Regexp(t, `^NS`, c.send(0, "ls "+open+" 1 "+token+"\r\nv\r\n"))
	again := c.send(1, "lw "+open+" e60000 F U0123456789abcdef0123\r\n")
	require.Equal(t, token, strings.Fields(again)[1], "the nonce names the same intent")
	require.Equal(t, "HD", c.send(2, "lc "+open+" "+token+"\r\n"))
	require.Regexp(t, `^LE L\d+ e\d+$`, c.send(0, "lg "+open+"\r\n"))
	require.Regexp(t, `^LE .*\bD\d+`, c.send(0, "lg "+doubt+" D\r\n"))
}
