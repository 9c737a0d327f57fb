package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestUpgradeKeepsDurableValues goes from the last release's programs to today's, back, and forth again.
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
			change := func(program string, check func()) {
				for i := range c.Nodes {
					c.Options(i).Program = program
				}
				way.restart(t, c, check)
			}
			change(process.Binary(t, "leasecached"), check)
			change(old.Program, check)
			change(process.Binary(t, "leasecached"), check)
			killAtOnce(t, c.Nodes)
			startAtOnce(c)
			check()
		})
	}
}

// TestUpgradeKeepsTheReleasedLeasectl runs the last release's lists and fence against today's nodes, one of which is still old.
func TestUpgradeKeepsTheReleasedLeasectl(t *testing.T) {
	released := os.Getenv("LEASECACHE_RELEASED_BIN")
	if released == "" {
		t.Skip("`make upgrades` runs this test, with the programs of the last release")
	}
	old := durableNode()
	old.Program = filepath.Join(released, "leasecached")
	c := durableCluster(t, durableNode(), durableNode(), old)
	run := func(args ...string) string {
		said, err := exec.Command(filepath.Join(released, "leasectl"), append(args, "--server", c.Admin(0))...).CombinedOutput()
		require.NoError(t, err, "%s", said)
		return string(said)
	}
	sendEach(t, c.Nodes[0], "lg %s e60000", numbered("read:", 30)...)
	require.Equal(t, 30, strings.Count(run("leases"), "read:"))
	require.Equal(t, 30, strings.Count(leasectl(t, forwardedPort(t, c.Nodes[0]), "leases"), "read:"))

	database := filepath.Join(t.TempDir(), "shop.db")
	require.NoError(t, os.WriteFile(database, nil, 0o600))
	run("fence", "install", "--sqlite", database)
	sendEach(t, c.Nodes[0], "lw %s F e100", numbered("written:", 30)...)
	require.Eventually(t, func() bool { return strings.Count(run("doubts"), "written:") == 30 }, patience, 50*time.Millisecond)
	run("fence", "run", "--all", "--sqlite", database)
	require.Contains(t, run("doubts"), "nothing is in doubt")
}
