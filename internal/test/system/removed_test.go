package system

import (
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestRemovedNode: a removed node exits and logs what to do. With an empty directory it can join again.
func TestRemovedNode(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	options := make([]process.Options, 3)
	for i := range options {
		options[i].Flags = faultFlags()
	}
	c := process.StartCluster(t, options...)
	c.AwaitEven()
	c.AwaitVoters()
	const removed = 2 // the first node is the leader
	rejoin := func() {
		require.NoError(t, os.RemoveAll(c.DataDir(removed)))
		require.NoError(t, os.Mkdir(c.DataDir(removed), 0o700))
		c.Start(removed)
		c.AwaitEven()
	}

	// While it is down.
	drain(t, c, removed, 0)
	require.NoError(t, c.Nodes[removed].Stop())
	adminCommand(t, c, 0, "forget", `{"node":"n3"}`)
	c.Spawn(removed)
	requireRemoved(t, c.Nodes[removed])
	rejoin()

	// While it restarts: its former session is still valid.
	drain(t, c, removed, 0)
	require.NoError(t, c.Nodes[removed].Kill())
	c.Spawn(removed)
	adminCommand(t, c, 0, "forget", `{"node":"n3"}`)
	requireRemoved(t, c.Nodes[removed])
	rejoin()

	// While it serves, and forwards for a connected client.
	drain(t, c, removed, 0)
	nc := dial(t, c.Listen(removed))
	require.Equal(t, []string{"STORED"}, send(t, nc, "set k 0 0 1\r\nv\r\n", 1))
	adminCommand(t, c, 0, "forget", `{"node":"n3"}`)
	requireRemoved(t, c.Nodes[removed])
	require.NoError(t, nc.SetDeadline(time.Now().Add(patience)))
	_, err := io.ReadAll(nc)
	require.True(t, err == nil || !strings.Contains(err.Error(), "timeout"), "the connection is closed: %v", err)
	_, err = net.Dial("tcp", c.Listen(removed))
	require.Error(t, err)
	require.Equal(t, []string{"VALUE k 0 1", "v", "END"}, send(t, dial(t, c.Listen(0)), "get k\r\n", 3))
	rejoin()
}

var removedLine = regexp.MustCompile(`(?m)^leasecached: n3 was removed from its cluster; to let it join again, start it with an empty data directory$`)

func requireRemoved(t *testing.T, p *process.Process) {
	t.Helper()
	code, err := p.Wait(patience)
	require.NoError(t, err, p.Log())
	require.Equal(t, 2, code, p.Log())
	require.Regexp(t, removedLine, p.Log())
}
