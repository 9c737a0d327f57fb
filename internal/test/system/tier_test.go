package system

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

func TestTierCommands(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	dir := t.TempDir()
	p := process.Start(t, warmNode(withTier(dir)...))
	keys := storeValues(t, p, numbered("k", beyondMemory))
	awaitMetric(t, p, "disk_tier_writes_total", 1)
	require.True(t, slices.ContainsFunc(keys[:20], func(key string) bool {
		return strings.Contains(leasectl(t, p, "inspect", key), "\ntier       disk\n")
	}))
	require.Contains(t, leasectl(t, p, "inspect", keys[len(keys)-1]), "\ntier       memory\n")
	leasectl(t, p, "disk", "resize", "32MiB")
	require.Regexp(t, `MiB of 32.0 MiB, \d{3} values, 1 hits`, leasectl(t, p, "disk"))
	require.Subset(t, statsCluster(t, p.Listen), map[string]string{"disk_hits": "1", "disk_limit_bytes": "33554432", "disk_faults": "0"})

	inMemory := int(metric(t, p, "leasecache_items"))
	leasectl(t, p, "disk", "off")
	require.Regexp(t, "disk tier +off", leasectl(t, p, "status"))
	require.Equal(t, inMemory, hitsOf(t, p, keys))
	require.Eventually(t, func() bool { return len(tableFiles(dir)) == 0 }, patience, 10*time.Millisecond)
}

func TestTierOnAFullDisk(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	disk := netlab.NewDisk(t, 64<<20)
	p := process.Start(t, warmNode(withTier(disk.Dir)...))
	disk.Fill(64 << 10)
	keys := storeValues(t, p, numbered("k", beyondMemory))
	requireTierFault(t, p, keys, "no space left on device")
	disk.Free()
	requireTierReturns(t, p, keys)
}

func TestTierWithDamagedFiles(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	dir := t.TempDir()
	p := process.Start(t, warmNode(withTier(dir)...))
	keys := storeValues(t, p, numbered("k", beyondMemory))
	awaitMetric(t, p, "disk_tier_writes_total", 1)
	for _, path := range tableFiles(dir) {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		require.NoError(t, err)
		_, err = f.WriteAt(make([]byte, 10*valueBytes), 500_000)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	require.Less(t, hitsOf(t, p, keys), len(keys))
	requireTierFault(t, p, keys, "checksum mismatch")
	requireTierReturns(t, p, keys)
}

func requireTierFault(t *testing.T, p *process.Process, keys []string, fault string) {
	t.Helper()
	awaitMetric(t, p, "disk_tier_faults_total", 1)
	require.Zero(t, metric(t, p, "leasecache_disk_tier_on"))
	require.Eventually(t, func() bool { return strings.Contains(p.Log(), fault) }, patience, 10*time.Millisecond)
	require.Regexp(t, "ERROR.*the disk tier is switched off.*"+fault, p.Log())
	require.Regexp(t, "disk tier +OFF after a fault: .*"+fault, leasectl(t, p, "status"))
	var status api.Status
	require.NoError(t, json.Unmarshal([]byte(leasectl(t, p, "status", "-o", "json")), &status))
	require.Contains(t, status.Disk.Fault, fault)
	require.True(t, status.Ready)
	require.Greater(t, int(status.Memory.Items), len(keys)/3)
	require.EqualValues(t, status.Memory.Items, hitsOf(t, p, keys))
}

func requireTierReturns(t *testing.T, p *process.Process, former []string) {
	t.Helper()
	invalidateValues(t, p, former)
	leasectl(t, p, "disk", "resize", "48MiB")
	written, lost := metric(t, p, "leasecache_disk_tier_writes_total"), lostToSlowDisk(t, p)
	keys := storeValues(t, p, numbered("new", beyondMemory))
	awaitMetric(t, p, "disk_tier_writes_total", written+1)
	require.GreaterOrEqual(t, hitsOf(t, p, keys), len(keys)-(lostToSlowDisk(t, p)-lost))
	require.Zero(t, hitsOf(t, p, former))
	require.NoError(t, p.Stop())
}
