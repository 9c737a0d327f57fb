package system

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// After five crashes the rest is four minutes, which is longer than the wait for even shares.
func TestCleanRestartEndsTheRestOfACrashingNode(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	with := process.Options{Flags: faultFlags()}
	c := process.StartCluster(t, with, with)
	c.AwaitEven()
	for range 5 {
		require.NoError(t, c.Nodes[1].Kill())
		c.Start(1)
	}
	c.Await("n1 owns all shards", func() error {
		owned, err := c.Owned(0, 0)
		if err == nil && len(owned) < faultShards {
			err = fmt.Errorf("n1 owns %v", owned)
		}
		return err
	})

	healthy := c.Nodes[0]
	c.RestartResting()
	c.AwaitEven()
	require.True(t, healthy.Alive(), "a node without crashes keeps running")
}
