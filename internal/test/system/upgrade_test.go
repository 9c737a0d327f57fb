package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestUpgradeKeepsDurableValues goes from the last release's programs to today's, and back.
func TestUpgradeKeepsDurableValues(t *testing.T) {
	released := os.Getenv("LEASECACHE_RELEASED_BIN")
	if released == "" {
		t.Skip("`make upgrades` runs this test, with the programs of the last release")
	}
	inTurn := func(t *testing.T, c *process.Cluster, check func()) {
		for i := range c.Nodes {
			require.NoError(t, c.Nodes[i].Stop())
			c.Start(i)
			check()
		}
	}
	atOnce := func(t *testing.T, c *process.Cluster, check func()) {
		stopAtOnce(t, c.Nodes)
		startAtOnce(c)
		check()
	}
	for name, way := range map[string]struct {
		nodes   int
		restart func(*testing.T, *process.Cluster, func())
	}{"a single node": {1, atOnce}, "a cluster in turn": {3, inTurn}, "a cluster at once": {3, atOnce}} {
		t.Run(name, func(t *testing.T) {
			old := durableNode("--drain-timeout", "50s")
			old.Program = filepath.Join(released, "leasecached")
			c := durableCluster(t, slices.Repeat([]process.Options{old}, way.nodes)...)
			said, err := exec.Command(filepath.Join(released, "leasectl"), "--server", c.Admin(0), "durable", "add", "cart:").CombinedOutput()
			require.NoError(t, err, "%s", said)
			carts := storeValues(t, c.Nodes[0], numbered("cart:", 300))
			deleted := 0
			check := func() {
				require.Zero(t, hitsOf(t, c.Nodes[0], carts[:deleted]))
				require.Equal(t, len(carts)-deleted, hitsOf(t, c.Nodes[0], carts[deleted:]))
				invalidateValues(t, c.Nodes[0], carts[deleted:deleted+20])
				deleted += 20
			}
			check()
			for _, program := range []string{process.Binary(t, "leasecached"), old.Program} {
				for i := range c.Nodes {
					c.Options(i).Program = program
				}
				way.restart(t, c, check)
			}
		})
	}
}
