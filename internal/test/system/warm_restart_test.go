package system

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestWarmRestart(t *testing.T) {
	t.Parallel()
	o := warmNode()
	o.DataDir = process.DataDir(t)
	p := process.Start(t, o)
	keys := storeValues(t, p, numbered("k", 100))
	for _, void := range []int{10, 20} {
		invalidateValues(t, p, keys[void-10:void])
		require.NoError(t, p.Stop())
		p = process.Start(t, o)
		require.Zero(t, hitsOf(t, p, keys[:void]))
		require.Equal(t, len(keys)-void, hitsOf(t, p, keys))
	}

	// A copy, such as a backup, cannot know what the original has invalidated since.
	require.NoError(t, p.Stop())
	original := o.DataDir
	o.DataDir = process.DataDir(t)
	require.NoError(t, os.CopyFS(o.DataDir, os.DirFS(original)))
	p = process.Start(t, o)
	require.Zero(t, hitsOf(t, p, keys))
	require.Contains(t, p.Log(), "the file is a copy")
}

func TestWarmRestartWithTier(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	o := warmNode(withTier(t.TempDir())...)
	o.DataDir = process.DataDir(t)
	p := process.Start(t, o)
	keys := storeValues(t, p, numbered("k", beyondMemory))
	void, keys := keys[:50], keys[50:] // the oldest are on disk
	invalidateValues(t, p, void)
	lost := lostToSlowDisk(t, p)
	require.NoError(t, p.Stop())

	p = process.Start(t, o)
	require.Zero(t, hitsOf(t, p, void))
	require.GreaterOrEqual(t, hitsOf(t, p, keys), len(keys)-lost-lostToSlowDisk(t, p))
	require.Positive(t, metric(t, p, "leasecache_disk_tier_hits_total"))
	inMemory := int(metric(t, p, "leasecache_items"))
	require.NoError(t, p.Stop())

	p = process.Start(t, process.Options{Flags: warmNode().Flags, DataDir: o.DataDir})
	require.Equal(t, inMemory, hitsOf(t, p, keys), "without the tier")
	invalidateValues(t, p, keys[1:])
	storeValues(t, p, keys[:1])
	require.NoError(t, p.Stop())

	p = process.Start(t, o)
	require.Equal(t, 1, hitsOf(t, p, keys), "the rows have missed the invalidations")
}

func TestKilledNodeStartsEmpty(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := warmNode(withTier(dir)...)
	o.DataDir = process.DataDir(t)
	p := process.Start(t, o)
	keys := storeValues(t, p, numbered("k", beyondMemory))
	require.NoError(t, p.Stop()) // what this saves is for one start
	p = process.Start(t, o)
	require.Positive(t, hitsOf(t, p, keys[:50]))
	require.NoError(t, p.Kill())
	require.NotEmpty(t, tableFiles(dir))

	p = process.Start(t, o)
	require.Zero(t, hitsOf(t, p, keys))
	require.Eventually(t, func() bool { return len(tableFiles(dir)) == 0 }, patience, 10*time.Millisecond)
	require.Equal(t, 1.0, metric(t, p, "leasecache_disk_tier_on"))
}

// n2 saves its values, because the drained n1 takes no shard. n1 gets the shards when the session of n2 expires.
func TestSavedValuesAfterAnotherOwner(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	o := warmNode("--session-ttl", "3s")
	c := process.StartCluster(t, o, o)
	c.AwaitEven()
	drain(t, c, 0, 1)
	keys := storeValues(t, c.Nodes[1], numbered("k", 60))
	require.NoError(t, c.Nodes[1].Stop())
	require.Contains(t, c.Nodes[1].Log(), "saved the values")
	invalidateValues(t, c.Nodes[0], keys)
	c.Start(1)
	require.Contains(t, c.Nodes[1].Log(), "loaded the saved values")
	drain(t, c, 0, 1)
	require.Zero(t, hitsOf(t, c.Nodes[1], keys))
}

func TestStopDuringAWarmStart(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	o := warmNode()
	o.DataDir = process.DataDir(t)
	p := process.Start(t, o)
	keys := storeValues(t, p, numbered("k", 100))
	require.NoError(t, p.Stop())

	p, err := process.Spawn(t, o)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return strings.Contains(p.Log(), "loaded the saved values") }, process.StartTimeout, time.Millisecond)
	require.NoError(t, p.Stop())
	require.Equal(t, len(keys), hitsOf(t, process.Start(t, o), keys))
}

func TestADefaultRestartKeepsNoValueWithoutAFollower(t *testing.T) {
	t.Parallel()
	o := warmNode("--warm-restart", "auto")
	o.DataDir = process.DataDir(t)
	p := process.Start(t, o)
	leasectl(t, p, "durable", "add", "cart:")
	plain, carts := storeValues(t, p, numbered("k", 100)), storeValues(t, p, numbered("cart:", 100))
	loads := 0
	readRows := func() {
		c, err := client.New(client.Options{Addr: p.Listen, RequestTimeout: patience})
		require.NoError(t, err)
		lists := cache.NewGenerations(c, "lists")
		rows := cache.New(c, "row", func(_ context.Context, id int) (int, error) {
			loads++
			return id, nil
		}).DependsOn(lists, func(int) []string { return []string{"all"} })
		for id := range 100 {
			_, err := rows.Get(t.Context(), id)
			require.NoError(t, err)
		}
		require.NoError(t, c.Close())
	}
	readRows()
	for range 2 {
		require.NoError(t, p.Stop())
		p, loads = process.Start(t, o), 0
		readRows()
		require.Equal(t, 100, loads)
		require.Equal(t, 100, hitsOf(t, p, carts))
		require.Zero(t, hitsOf(t, p, plain))
	}
}
