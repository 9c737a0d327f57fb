package system

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestCleanRestartsLogNoError: operators are alerted to lines at ERROR, so a clean restart of each node, with
// clients that use the others, writes none.
// It takes as long as it takes three nodes to become voters.
func TestCleanRestartsLogNoError(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	node := process.Options{Flags: []string{"--shards", "16"}}
	c := process.StartCluster(t, node, node, node)
	c.AwaitVoters()
	var logs []string
	for i := range c.Nodes {
		open := dial(t, c.Listen(i))
		send(t, open, "set k 0 0 1\r\nx\r\n", 1)
		stopping := c.Nodes[i]
		require.NoError(t, stopping.Stop())
		logs = append(logs, stopping.Log())
		c.Start(i)
	}
	for _, n := range c.Nodes {
		logs = append(logs, n.Log())
	}
	for line := range strings.Lines(strings.Join(logs, "\n")) {
		require.NotContains(t, line, "level=ERROR")
	}
}
