package system

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/internal/test/process"
)

// stopAtOnce leaves no node the time to hand its shards over.
func stopAtOnce(t *testing.T, nodes []*process.Process) {
	t.Helper()
	for _, p := range nodes {
		require.NoError(t, p.Signal(syscall.SIGTERM))
	}
	for _, p := range nodes {
		code, err := p.Wait(process.StopTimeout)
		require.NoError(t, err)
		require.Zero(t, code, p.Log())
	}
}

// 1 A node starts with its saved values. 2 A session is deleted. 3 The node crashes, and finds the file again.
func TestSchedule_D7_SavedValuesAreUsedOnce(t *testing.T) {
	c := durableCluster(t, durableNode("--warm-restart", "0s"))
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	carts, rows := storeValues(t, c.Nodes[0], numbered("cart:", 100)), storeValues(t, c.Nodes[0], numbered("row:", 100))
	require.NoError(t, c.Nodes[0].Stop())
	path := filepath.Join(c.DataDir(0), warmfile.DurableName)
	saved, err := os.ReadFile(path)
	require.NoError(t, err)
	c.Start(0)
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))
	require.Zero(t, hitsOf(t, c.Nodes[0], rows))
	invalidateValues(t, c.Nodes[0], carts)
	require.NotContains(t, c.Nodes[0].Log(), "durable values are lost")
	require.Zero(t, metric(t, c.Nodes[0], "leasecache_durable_lost_shards_total"))
	require.NoError(t, c.Nodes[0].Kill())

	require.NoError(t, os.WriteFile(path, saved, 0o600)) // as if the crash had come before its removal
	c.Start(0)
	require.Zero(t, hitsOf(t, c.Nodes[0], carts))
	awaitMetric(t, c.Nodes[0], "durable_lost_shards_total", 16)
	requireRefusal(t, c.Nodes[0], "the durable values of 16 shards were lost", "doctor")
	require.NoError(t, c.Nodes[0].Stop())
	require.Regexp(t, "durable values are lost.* shards=16", c.Nodes[0].Log())
}

func TestAStartingNodeGivesNoMissAndSurvivesAKill(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	carts := storeValues(t, c.Nodes[0], numbered("cart:", 100))
	stopAtOnce(t, c.Nodes)
	for i := range c.Nodes {
		c.Spawn(i)
		var reply string
		c.Await("a reply of the only node", func() (err error) {
			reply, err = sendOnce(c.Listen(i), "get cart:1\r\n")
			return err
		})
		require.Contains(t, reply, "SERVER_ERROR")
		require.Contains(t, c.Nodes[i].Log(), "loaded the durable values")
		require.NoError(t, c.Nodes[i].Kill())
	}
	for i := range c.Nodes {
		c.Spawn(i)
	}
	for i := range c.Nodes {
		c.AwaitReady(i)
	}
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))
}

func TestNodesStopAndStartInTurn(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			c := durableCluster(t, slices.Repeat([]process.Options{durableNode()}, nodes)...)
			leasectl(t, c.Nodes[0], "durable", "add", "cart:")
			carts := storeValues(t, c.Nodes[0], numbered("cart:", 100))
			for _, p := range c.Nodes {
				require.NoError(t, p.Stop())
			}
			for i := range nodes {
				if c.Spawn(i); i == nodes/2 {
					time.Sleep(8 * time.Second)       // the sessions of the others would expire
					for _, p := range c.Nodes[:i+1] { // the majority is lost, so another election follows
						process.Pause(t, p.PID())
						time.Sleep(time.Second)
						require.NoError(t, syscall.Kill(p.PID(), syscall.SIGCONT))
					}
					time.Sleep(6 * time.Second)
				}
			}
			for i := range nodes {
				c.AwaitReady(i)
			}
			require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))
		})
	}
}

// nodeWithSmallFiles can write no file of more than 20 MiB.
func nodeWithSmallFiles(t *testing.T) *process.Cluster {
	process.NeedsInstalled(t, "prlimit")
	node := durableNode("--memory", "256MiB")
	node.Under = []string{"prlimit", "--fsize=" + fmt.Sprint(20<<20)}
	c := durableCluster(t, node)
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	return c
}

func TestDurableValuesAreSavedIfTheRowsDoNotFit(t *testing.T) {
	c := nodeWithSmallFiles(t)
	carts := storeValues(t, c.Nodes[0], numbered("cart:", 100))
	rows := storeValues(t, c.Nodes[0], numbered("row:", 25<<20/valueBytes))
	require.NoError(t, c.Nodes[0].Stop())
	c.Start(0)
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))
	require.Zero(t, hitsOf(t, c.Nodes[0], rows))
}

func TestAStopFailsIfItCannotSaveTheOnlyCopies(t *testing.T) {
	c := nodeWithSmallFiles(t)
	storeValues(t, c.Nodes[0], numbered("cart:", 25<<20/valueBytes))
	require.ErrorContains(t, c.Nodes[0].Stop(), "exit code 1")
	require.Contains(t, c.Nodes[0].Log(), "cannot save the durable values, which are lost")
}
