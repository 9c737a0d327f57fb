package system

import (
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard/consensus"
)

// withEndedCarts kills all nodes. Their tables then have the ended carts, and only their logs have the deletes and the other carts.
func withEndedCarts(t *testing.T, nodes int) (c *process.Cluster, ended, alive []string) {
	c = durableCluster(t, slices.Repeat([]process.Options{durableNode()}, nodes)...)
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	ended = storeValues(t, c.Nodes[0], numbered("cart:ended", 40))
	stopAtOnce(t, c.Nodes)
	startAtOnce(c)
	leasectl(t, c.Nodes[0], "moves", "--wait")
	invalidateValues(t, c.Nodes[0], ended)
	alive = storeValues(t, c.Nodes[0], numbered("cart:alive", 40))
	killAtOnce(t, c.Nodes)
	return c, ended, alive
}

// 1 Carts are deleted. 2 The log with the deletes is lost. 3 The node starts in silence, and the carts are back.
func TestSchedule_D15_TheOnlyNodeAsksBeforeItLoadsAnOlderState(t *testing.T) {
	c, ended, alive := withEndedCarts(t, 1)
	log := c.EmptyJournalLogs(0)
	for range 2 {
		code := requireStartError(t, *c.Options(0), log, "--accept-older-journal")
		require.Equal(t, 2, code, "systemd must not start it again")
	}
	c.Options(0).Env = []string{"LEASECACHED_ACCEPT_OLDER_JOURNAL=true"}
	c.Start(0)
	require.Equal(t, []int{40, 0}, []int{hitsOf(t, c.Nodes[0], ended), hitsOf(t, c.Nodes[0], alive)})

	invalidateValues(t, c.Nodes[0], ended[:10])
	require.NoError(t, c.Nodes[0].Kill())
	c.Options(0).Env = nil
	c.Start(0)
	require.Equal(t, 30, hitsOf(t, c.Nodes[0], ended))
}

func TestEachDamagedFileLeavesTheConfirmedStateOrARefusal(t *testing.T) {
	c, ended, alive := withEndedCarts(t, 1)
	rng := rand.New(rand.NewPCG(1, 97))
	harms := map[string]func(path string, content []byte) error{
		"changed": func(path string, content []byte) error {
			if used := len(strings.TrimRight(string(content), "\x00")); used > 0 {
				content[rng.IntN(used)] ^= 1 << rng.IntN(8)
			}
			return os.WriteFile(path, content, 0o600)
		},
		"cut":     func(path string, content []byte) error { return os.Truncate(path, rng.Int64N(int64(len(content)+1))) },
		"emptied": func(path string, _ []byte) error { return os.Truncate(path, 0) },
		"deleted": func(path string, _ []byte) error { return os.Remove(path) },
	}
	files, err := os.ReadDir(filepath.Join(c.DataDir(0), consensus.JournalDir))
	require.NoError(t, err)
	refusals := 0
	for _, file := range files {
		for _, kind := range slices.Sorted(maps.Keys(harms)) {
			o := *c.Options(0)
			o.DataDir, o.Env = t.TempDir(), []string{"LEASECACHED_COPIED_DURABLE_VALUES=load"}
			require.NoError(t, os.CopyFS(o.DataDir, os.DirFS(c.DataDir(0))))
			path := filepath.Join(o.DataDir, consensus.JournalDir, file.Name())
			content, err := os.ReadFile(path)
			require.NoError(t, err)
			if len(content) == 0 && kind != "deleted" {
				continue
			}
			require.NoError(t, harms[kind](path, content))
			p, err := process.Launch(t, o)
			if err != nil {
				require.ErrorContains(t, err, "to start without", "%s was %s", file.Name(), kind)
				refusals++
				continue
			}
			require.Equal(t, []int{0, 40}, []int{hitsOf(t, p, ended), hitsOf(t, p, alive)}, "%s was %s", file.Name(), kind)
			require.NoError(t, p.Kill())
		}
	}
	require.Positive(t, refusals)
}

func TestSchedule_D15_AMemberYieldsToTheOtherCopies(t *testing.T) {
	for name, harm := range map[string]func(*testing.T, *process.Cluster){
		"an older state": func(_ *testing.T, c *process.Cluster) { c.EmptyJournalLogs(1) },
		"an unreadable table": func(t *testing.T, c *process.Cluster) {
			tables, err := filepath.Glob(filepath.Join(c.DataDir(1), consensus.JournalDir, "*.sst"))
			require.NoError(t, err)
			require.NoError(t, os.Truncate(tables[0], 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, ended, alive := withEndedCarts(t, 3)
			harm(t, c)
			for range 2 { // the second start has the new journal
				startAtOnce(c)
				require.Equal(t, []int{0, 40}, []int{hitsOf(t, c.Nodes[1], ended), hitsOf(t, c.Nodes[1], alive)})
				c.AwaitEven()
				leasectl(t, c.Nodes[0], "moves", "--wait")
				require.Zero(t, metric(t, c.Nodes[0], "leasecache_durable_lost_shards_total"))
				killAtOnce(t, c.Nodes)
			}
			require.NotContains(t, c.Nodes[1].Log(), "damaged")
		})
	}
}

// awaitWaitingKeys returns when a node serves cached rows in all shards. None of the carts may then be back, or be a miss.
func awaitWaitingKeys(t *testing.T, c *process.Cluster, node int, ended, alive []string) {
	require.Eventually(t, func() bool {
		reply, err := sendOnce(c.Listen(node), "lt any\r\n")
		return err == nil && strings.HasPrefix(reply, "HD")
	}, time.Minute+patience, 100*time.Millisecond)
	require.Equal(t, "STORED\r\n", replies(t, c.Listen(node), "set row:1 0 0 1\r\nx\r\n"))
	getEach := func(keys []string) string {
		return replies(t, c.Listen(node), "get "+strings.Join(keys, "\r\nget ")+"\r\n")
	}
	require.NotContains(t, getEach(ended), "VALUE")
	got := getEach(alive)
	require.Contains(t, got, protocol.TextDurableAway)
	require.Equal(t, len(alive), strings.Count(got, "SERVER_ERROR")+strings.Count(got, "VALUE "))
}

// awaitBackups returns when no shard waits any more, and each has its backup.
func awaitBackups(t *testing.T, c *process.Cluster) {
	require.Eventually(t, func() bool {
		said, _ := exec.Command(process.Binary(t, "leasectl"), "durable", "--server", c.Admin(0)).CombinedOutput()
		return strings.Contains(string(said), "all 16 shards have a backup") && !strings.Contains(string(said), "cannot write")
	}, time.Minute+patience, 100*time.Millisecond)
}

func TestSchedule_D15_KeysWaitForTheOtherCopy(t *testing.T) {
	c, ended, alive := withEndedCarts(t, 3)
	log := c.EmptyJournalLogs(1)
	c.Spawn(0)
	c.Spawn(1)
	require.Eventually(t, func() bool {
		said, _ := exec.Command(process.Binary(t, "leasectl"), "status", "--server", c.Admin(1)).CombinedOutput()
		return strings.Contains(string(said), "no session") && strings.Contains(string(said), log)
	}, patience, 100*time.Millisecond, "it names the cause while it has no session")
	awaitWaitingKeys(t, c, 1, ended, alive)
	for _, text := range []string{log, "--accept-older-journal"} {
		require.Contains(t, c.Nodes[1].Log(), text)
		requireRefusal(t, &process.Process{Admin: c.Admin(0)}, text, "doctor")
	}
	requireRefusal(t, &process.Process{Admin: c.Admin(0)}, "the journal of n2 is damaged", "doctor")

	c.Spawn(2)
	awaitBackups(t, c)
	c.AwaitReady(1)
	require.Equal(t, []int{0, 40}, []int{hitsOf(t, c.Nodes[1], ended), hitsOf(t, c.Nodes[1], alive)})
	require.Zero(t, metric(t, c.Nodes[1], "leasecache_durable_lost_shards_total"))
}

func TestSchedule_D15_KeysWaitForTheOperatorIfAllCopiesAreOlder(t *testing.T) {
	c, ended, alive := withEndedCarts(t, 3)
	for i := range c.Nodes {
		c.EmptyJournalLogs(i)
		c.Spawn(i)
	}
	awaitWaitingKeys(t, c, 0, ended, alive)
	leasectl(t, &process.Process{Admin: c.Admin(0)}, "durable", "add", "cart:") // a script that repeats it waits for no backup

	for i := range 2 { // each shard has a copy on one of any two nodes
		require.NoError(t, c.Nodes[i].Stop())
		c.Options(i).Env = []string{"LEASECACHED_ACCEPT_OLDER_JOURNAL=true"}
		c.Spawn(i)
	}
	awaitBackups(t, c)
	c.AwaitReady(0)
	require.Zero(t, hitsOf(t, c.Nodes[0], alive))
	require.Equal(t, 40, hitsOf(t, c.Nodes[0], storeValues(t, c.Nodes[0], alive)))
}
