package system

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/journal"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard/consensus"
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

func killAtOnce(t *testing.T, nodes []*process.Process) {
	t.Helper()
	for _, p := range nodes {
		require.NoError(t, p.Signal(syscall.SIGKILL))
	}
	for _, p := range nodes {
		_, err := p.Wait(process.StopTimeout)
		require.NoError(t, err)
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

func TestSchedule_D7_AJournalSurvivesEachEnd(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			c := durableCluster(t, slices.Repeat([]process.Options{durableNode("--warm-restart", "0s")}, nodes)...)
			carts, rows := storeValues(t, c.Nodes[0], numbered("cart:", 100)), storeValues(t, c.Nodes[0], numbered("row:", 100))
			require.NoDirExists(t, filepath.Join(c.DataDir(0), consensus.JournalDir))
			leasectl(t, c.Nodes[0], "durable", "add", "cart:")
			for i, end := range []func(*testing.T, []*process.Process){killAtOnce, stopAtOnce, killAtOnce} {
				invalidateValues(t, c.Nodes[0], carts[i*10:][:10])
				end(t, c.Nodes)
				startAtOnce(c)
				require.Zero(t, hitsOf(t, c.Nodes[0], slices.Concat(rows, carts[:i*10+10])))
				require.Equal(t, 90-i*10, hitsOf(t, c.Nodes[0], carts))
				require.Zero(t, metric(t, c.Nodes[0], "leasecache_durable_lost_shards_total"))
			}
		})
	}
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

// nodeWithCarts is a single node.
func nodeWithCarts(t *testing.T, flags ...string) (c *process.Cluster, carts []string) {
	c = durableCluster(t, durableNode(flags...))
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	return c, storeValues(t, c.Nodes[0], numbered("cart:", 100))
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

// 1 A directory is copied. 2 Carts are deleted. 3 All nodes crash, and the copy is restored.
func TestARestoredDirectoryRevivesNothing(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	carts := storeValues(t, c.Nodes[0], numbered("cart:", 100))
	killAtOnce(t, c.Nodes)
	restored := process.DataDir(t)
	require.NoError(t, os.CopyFS(restored, os.DirFS(c.DataDir(1))))
	startAtOnce(c)
	invalidateValues(t, c.Nodes[0], carts[:50])
	leasectl(t, c.Nodes[0], "moves", "--wait")
	killAtOnce(t, c.Nodes)
	c.Options(1).DataDir = restored
	c.Spawn(0)
	c.Spawn(1)
	c.Await("the copy is noticed", func() error { return lacks(c.Nodes[1].Log(), "is a copy") })
	c.Spawn(2)
	c.AwaitReady(0)
	require.Zero(t, hitsOf(t, c.Nodes[0], carts[:50]))
}

func lacks(text, part string) error {
	if !strings.Contains(text, part) {
		return fmt.Errorf("%q is not in:\n%s", part, text)
	}
	return nil
}

func TestOnlyTheJournalPreventsAStart(t *testing.T) {
	c, carts := nodeWithCarts(t)
	require.NoError(t, c.Nodes[0].Stop())
	dir := filepath.Join(c.DataDir(0), consensus.JournalDir)
	head := filepath.Join(dir, "HEAD")
	require.NoError(t, os.Rename(head, head+".kept"))
	require.NoError(t, os.Symlink(head, head)) // not even root can open that
	requireStartError(t, *c.Options(0), head, "make it readable")
	require.NoError(t, os.Rename(head+".kept", head))

	cached := filepath.Join(c.DataDir(0), warmfile.Name)
	require.NoError(t, os.RemoveAll(cached))
	require.NoError(t, os.Symlink(cached, cached))
	c.Start(0)
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))

	storeValues(t, c.Nodes[0], carts[:1]) // so the journal is open, which has moved its log into a table
	require.NoError(t, c.Nodes[0].Kill())
	require.True(t, damage(t, dir, "*.sst", valueOf(carts[50])))
	requireStartError(t, *c.Options(0), dir, "delete this directory to start without them")
	require.NoError(t, os.RemoveAll(dir))
	c.Start(0)
	require.Zero(t, hitsOf(t, c.Nodes[0], carts))
	awaitMetric(t, c.Nodes[0], "durable_lost_shards_total", 16)
	requireRefusal(t, c.Nodes[0], "the durable values of 16 shards were lost", "doctor")
}

// damage changes a byte of a text in the files of a journal, and reports whether it has found that.
func damage(t *testing.T, dir, pattern, text string) (found bool) {
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	for _, file := range files {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		if at := bytes.LastIndex(content, []byte(text)); at >= 0 {
			content[at], found = ^content[at], true
			require.NoError(t, os.WriteFile(file, content, 0o600))
		}
	}
	return found
}

func TestAnOwnerWithAnUncleanEndPrefersItsBackup(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	require.Equal(t, "STORED\r\n", replies(t, c.Listen(0), "set cart:1 0 0 9\r\nthe older\r\n"))
	require.Equal(t, "STORED\r\n", replies(t, c.Listen(0), "set cart:1 0 0 9\r\nthe newer\r\n"))
	owner := regexp.MustCompile(`\bn(\d)\b`).FindStringSubmatch(leasectl(t, c.Nodes[0], "inspect", "cart:1"))[1][0] - '1'
	killAtOnce(t, c.Nodes)
	require.True(t, damage(t, filepath.Join(c.DataDir(int(owner)), consensus.JournalDir), "*.log", "the newer"))
	// After a power failure, this file may lack the last commits, so nothing shows that the damaged one was confirmed.
	require.NoError(t, os.Remove(filepath.Join(c.DataDir(int(owner)), consensus.JournalDir, journal.ConfirmedName)))
	startAtOnce(c)
	require.Contains(t, c.Nodes[owner].Log(), "prefers the durable values of other nodes")
	require.Contains(t, replies(t, c.Listen(0), "get cart:1\r\n"), "the newer")
}

// 1 A recovery goes back in the log. 2 The ids in the journal come again, for other values.
func TestARecoveryUsesNoJournal(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	storeValues(t, c.Nodes[0], numbered("cart:", 100))
	killAtOnce(t, c.Nodes)
	dir := filepath.Join(c.DataDir(0), consensus.JournalDir)
	require.DirExists(t, dir)
	said, err := exec.Command(process.Binary(t, "leasectl"), "recover", "--data-dir", c.DataDir(0), "--i-lost-the-majority").CombinedOutput()
	require.NoError(t, err, "%s", said)
	require.NoDirExists(t, dir)
}

func TestTheJournalEndsWithTheLastPrefix(t *testing.T) {
	c, carts := nodeWithCarts(t)
	leasectl(t, c.Nodes[0], "durable", "remove", "cart:", "--force")
	require.Eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(c.DataDir(0), consensus.JournalDir))
		return os.IsNotExist(err)
	}, patience, 10*time.Millisecond)
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	storeValues(t, c.Nodes[0], carts[:10])
	require.NoError(t, c.Nodes[0].Kill())
	c.Start(0)
	require.Equal(t, 10, hitsOf(t, c.Nodes[0], carts))
}

func journalBytes(c *process.Cluster) (bytes int64) {
	files, _ := os.ReadDir(filepath.Join(c.DataDir(0), consensus.JournalDir)) // a missing directory has no files
	for _, file := range files {
		if info, err := file.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func TestSchedule_D14_ARestartKeepsTheExtensionsOfLargeValues(t *testing.T) {
	c, _ := nodeWithCarts(t)
	const size, first, extended = 50_000, 1_000_000, 1_001_000
	request := fmt.Sprintf("ms cart:large %d T%d\r\n%s\r\n", size, first, strings.Repeat("x", size))
	require.Equal(t, "HD\r\n", replies(t, c.Listen(0), request))
	require.Equal(t, "TOUCHED\r\n", replies(t, c.Listen(0), fmt.Sprintf("touch cart:large %d\r\n", extended)))
	for range 2 {
		require.NoError(t, c.Nodes[0].Stop())
		c.Start(0)
		var left int
		_, err := fmt.Sscanf(replies(t, c.Listen(0), "mg cart:large t\r\n"), "HD t%d", &left)
		require.NoError(t, err)
		require.InDelta(t, extended, left, 500)
	}
}

func TestANodeWithTooLittleMemoryForItsJournalSaysSo(t *testing.T) {
	c, _ := nodeWithCarts(t, "--memory", "128MiB")
	large := strings.Repeat("x", 1<<20)
	for i := range 25 {
		require.Equal(t, "STORED\r\n", replies(t, c.Listen(0), fmt.Sprintf("set cart:large%d 0 0 %d\r\n%s\r\n", i, len(large), large)))
	}
	for _, memory := range []string{"128MiB", "32MiB"} {
		require.NoError(t, c.Nodes[0].Stop())
		flags := c.Options(0).Flags
		flags[slices.Index(flags, "--memory")+1] = memory
		c.Start(0)
		beforeTheEnd, _, _ := strings.Cut(c.Nodes[0].Log(), "loaded the durable values")
		require.Equal(t, memory == "32MiB", strings.Contains(beforeTheEnd, "raise --memory"), beforeTheEnd)
	}
}
