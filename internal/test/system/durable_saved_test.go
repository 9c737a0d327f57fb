package system

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

func startAtOnce(c *process.Cluster) {
	for i := range c.Nodes {
		c.Spawn(i)
	}
	for i := range c.Nodes {
		c.AwaitReady(i)
	}
}

// 1 A node starts with its saved values. 2 A session is deleted. 3 The node crashes, and finds the file again.
func TestSchedule_D7_SavedValuesAreUsedOnce(t *testing.T) {
	c := durableCluster(t, durableNode("--warm-restart", "0s"))
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	carts, rows := storeValues(t, c.Nodes[0], numbered("cart:", 100)), storeValues(t, c.Nodes[0], numbered("row:", 100))
	require.NoError(t, c.Nodes[0].Stop())
	path := filepath.Join(c.DataDir(0), warmfile.DurableName)
	require.NoError(t, os.Link(path, path+".kept"))
	c.Start(0)
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))
	require.Zero(t, hitsOf(t, c.Nodes[0], rows))
	invalidateValues(t, c.Nodes[0], carts)
	require.NotContains(t, c.Nodes[0].Log(), "durable values are lost")
	require.Zero(t, metric(t, c.Nodes[0], "leasecache_durable_lost_shards_total"))
	require.NoError(t, c.Nodes[0].Kill())

	require.NoError(t, os.Rename(path+".kept", path)) // as if the crash had come before its removal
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
	startAtOnce(c)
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
	carts := storeValues(t, c.Nodes[0], numbered("cart:", 25<<20/valueBytes))
	require.ErrorContains(t, c.Nodes[0].Stop(), "exit code 1")
	require.Contains(t, c.Nodes[0].Log(), "cannot save the durable values, which are lost")
	c.Start(0)
	require.Greater(t, hitsOf(t, c.Nodes[0], carts), len(carts)/2, "the first shards were saved")
}

// nodeWithCarts is a single node.
func nodeWithCarts(t *testing.T, flags ...string) (c *process.Cluster, carts []string) {
	c = durableCluster(t, durableNode(flags...))
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	return c, storeValues(t, c.Nodes[0], numbered("cart:", 100))
}

func TestTheLastCopiesAreSavedAfterTheTimeIsOver(t *testing.T) {
	c, carts := nodeWithCarts(t, "--drain-timeout", "0s")
	require.NoError(t, c.Nodes[0].Stop())
	c.Start(0)
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))
}

func TestASlowSave(t *testing.T) {
	if _, err := process.LookPath(t, "strace"); err != nil && os.Getenv("LEASECACHE_REQUIRE_TOOLS") != "1" {
		t.Skip(err)
	}
	c, carts := nodeWithCarts(t, "--drain-timeout", "1s")
	require.NoError(t, c.Nodes[0].Stop())
	path := filepath.Join(c.DataDir(0), warmfile.DurableName)
	c.Options(0).Under = []string{"strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", os.DevNull,
		"-e", "trace=write", "-e", "inject=write:delay_exit=400000", "-P", path}
	c.Start(0)
	require.NoError(t, c.Nodes[0].Signal(syscall.SIGTERM))
	isSaving := func() bool { return strings.Contains(c.Nodes[0].Log(), "still saving the durable values") }
	require.Eventually(t, isSaving, patience, 10*time.Millisecond)
	require.NoError(t, c.Nodes[0].Stop(), "a second SIGTERM does not end the save")
	c.Start(0)
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))

	size := func() int64 {
		info, err := os.Stat(path)
		if err != nil {
			return 0
		}
		return info.Size()
	}
	require.Eventually(t, func() bool { return size() == 0 }, patience, 10*time.Millisecond)
	require.NoError(t, c.Nodes[0].Signal(syscall.SIGTERM))
	require.Eventually(t, func() bool { return size() > 20*valueBytes }, patience, 10*time.Millisecond)
	require.NoError(t, c.Nodes[0].Signal(syscall.SIGKILL))
	require.Error(t, c.Nodes[0].Stop())
	c.Start(0)
	hits := hitsOf(t, c.Nodes[0], carts)
	require.True(t, hits > 0 && hits < 100, "the first shards have %d carts", hits)
}

// moveDirectory gives each file a new identity, as a move to another disk does.
func moveDirectory(t *testing.T, c *process.Cluster, node int) {
	moved := process.DataDir(t)
	require.NoError(t, os.CopyFS(moved, os.DirFS(c.DataDir(node))))
	c.Options(node).DataDir = moved
}

func TestASingleNodeAsksAboutACopy(t *testing.T) {
	for setting, want := range map[string]int{"load": 100, "drop": 0} {
		t.Run(setting, func(t *testing.T) {
			c, carts := nodeWithCarts(t)
			rows := storeValues(t, c.Nodes[0], numbered("row:", 100))
			require.NoError(t, c.Nodes[0].Stop())
			moveDirectory(t, c, 0)
			code := requireStartError(t, *c.Options(0), "is a copy", "--copied-durable-values="+setting)
			require.Equal(t, 2, code, "systemd must not start it again")
			c.Options(0).Env = []string{"LEASECACHED_COPIED_DURABLE_VALUES=" + setting}
			c.Start(0)
			require.Equal(t, want, hitsOf(t, c.Nodes[0], carts))
			require.Zero(t, hitsOf(t, c.Nodes[0], rows), "H15b: a copy of cached rows is never loaded")

			carts = storeValues(t, c.Nodes[0], carts)
			require.NoError(t, c.Nodes[0].Stop())
			c.Start(0)
			require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts), "the setting concerns only a copy")
		})
	}
}

func TestAMemberDropsItsCopy(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	storeValues(t, c.Nodes[0], numbered("cart:", 100))
	stopAtOnce(t, c.Nodes)
	saver := slices.IndexFunc(c.Nodes, func(p *process.Process) bool { return strings.Contains(p.Log(), "saved the durable") })
	moveDirectory(t, c, saver)
	startAtOnce(c)
	require.Regexp(t, "cannot use the saved durable values.*is a copy", c.Nodes[saver].Log())
}

func TestOnlyAnIntactDurableFilePreventsAStart(t *testing.T) {
	c, carts := nodeWithCarts(t)
	require.NoError(t, c.Nodes[0].Stop())
	path := filepath.Join(c.DataDir(0), warmfile.DurableName)
	require.NoError(t, os.Rename(path, path+".kept"))
	require.NoError(t, os.Symlink(path, path)) // not even root can open that
	requireStartError(t, *c.Options(0), path, "make it readable")
	require.NoError(t, os.Rename(path+".kept", path))

	cached := filepath.Join(c.DataDir(0), warmfile.Name)
	require.NoError(t, os.RemoveAll(cached))
	require.NoError(t, os.Symlink(cached, cached))
	c.Start(0)
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))

	for _, content := range []string{"", "\x00\x00\x00\x00\x00\x00\x00\x00", "no frames"} {
		require.NoError(t, c.Nodes[0].Stop())
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		c.Start(0)
		require.Contains(t, c.Nodes[0].Log(), "cannot use the saved durable values")
	}
}
