package pebbledir

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/shard"
)

const keys = 48

func valueOf(i int) string { return fmt.Sprint(i, strings.Repeat("v", 16<<10)) }

func dirOn(fs vfs.FS) *Dir { return New(Options{Path: "tier", OpenFiles: 2, FS: fs}) }

// fill stores values of which some go to disk.
func fill(n *ownerlab.Node) {
	for i := range keys {
		n.Set(fmt.Sprint(i), valueOf(i))
	}
}

// hits counts the values, which must be right. Those below void must be missing.
func hits(t *testing.T, n *ownerlab.Node, void int) (found int) {
	for i := range keys {
		if got := n.Value(fmt.Sprint(i)); got != "" {
			require.True(t, got == valueOf(i) && i >= void, "key %d has %.8q", i, got)
			found++
		}
	}
	return found
}

// The power fails at each write of two lives of a node, and all that was not synced is lost. The next start gets the newest saved
// values that were complete, even if another start has used them.
func TestSchedule_R8c_CrashAtEveryWrite(t *testing.T) {
	type crash struct {
		fs    vfs.FS
		saved ownerlab.Frames
		epoch shard.Epoch
		void  int // invalidations that were acknowledged
		clean bool
	}
	var mu sync.Mutex
	var now crash
	var crashes []crash
	mem := vfs.NewCrashableMem()
	record := func(change func()) {
		mu.Lock()
		defer mu.Unlock()
		change()
		now.fs = mem.CrashClone(vfs.CrashCloneCfg{})
		crashes, now.clean = append(crashes, now), false
	}
	dir := dirOn(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			record(func() {})
		}
		return nil
	})))
	var saved ownerlab.Frames
	for life := range 2 {
		n := ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: saved, Size: 6 << 20}).Serve(shard.Epoch(5+life), nil)
		if record(func() { now.epoch = n.Epoch }); life == 0 {
			fill(n)
		}
		onDisk := false
		for i := 6 * life; i < 6*life+6; i++ {
			onDisk = onDisk || n.OnDisk(fmt.Sprint(i))
			n.Void(fmt.Sprint(i))
		}
		require.True(t, onDisk)
		record(func() { now.void += 6 })
		saved = n.StopCleanly()
		record(func() { now.saved, now.clean = saved, true })
	}
	require.Greater(t, len(crashes), 50)
	for _, c := range crashes {
		n := ownerlab.Start(t, ownerlab.Options{Dir: dirOn(c.fs), Saved: c.saved, Size: 64 << 20}).Serve(c.epoch+1, nil)
		if found := hits(t, n, c.void); c.clean {
			require.Equal(t, keys-c.void, found)
		}
		require.NoError(t, n.Tier.Stats().Fault)
		n.Kill()
	}
}

// From each operation on the disk fails. Pebble must neither end the process nor hold up the node.
func TestErrorAtEveryOperation(t *testing.T) {
	faults := 0
	for first := int32(1); ; first++ {
		var done atomic.Int32
		n := ownerlab.Start(t, ownerlab.Options{Size: 6 << 20, Dir: dirOn(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(errorfs.Op) error {
			if done.Add(1) >= first {
				return syscall.EIO
			}
			return nil
		})))}).Serve(5, nil)
		waitFor := func(ok func(disk.Stats) bool) {
			require.Eventually(t, func() bool { s := n.Tier.Stats(); return !s.On || ok(s) }, time.Minute, time.Millisecond)
		}
		fill(n)
		waitFor(func(s disk.Stats) bool { return s.Bytes > 0 })
		require.True(t, n.Value(fmt.Sprint(keys-1)) == valueOf(keys-1), "memory is served")
		require.True(t, !n.OnDisk("5") || n.Value("5") == valueOf(5) || !n.Tier.Stats().On)
		require.NoError(t, n.Flush(n.Now(), 0, nil))
		waitFor(func(s disk.Stats) bool { return s.Bytes == 0 })
		n.Kill()
		if faults += int(n.Tier.Stats().Faults); done.Load() < first {
			break
		}
	}
	require.Greater(t, faults, 30)
}

func TestDamagedFiles(t *testing.T) {
	for name, damage := range map[string]func(path string, data []byte) error{
		"a bit":   func(path string, data []byte) error { data[100] ^= 1; return os.WriteFile(path, data, 0o600) },
		"cut":     func(path string, _ []byte) error { return os.Truncate(path, 100) },
		"missing": func(path string, _ []byte) error { return os.Remove(path) },
	} {
		root := t.TempDir()
		dir := New(Options{Path: root})
		n := ownerlab.Start(t, ownerlab.Options{Dir: dir}).Serve(5, nil)
		fill(n)
		saved := n.StopCleanly()
		tables, _ := filepath.Glob(root + "/*/*.sst")
		data, err := os.ReadFile(tables[0])
		require.NoError(t, err)
		require.NoError(t, damage(tables[0], data))
		n = ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: saved}).Serve(6, nil)
		require.Greater(t, hits(t, n, 0), keys/4, name)
		require.Equal(t, name != "a bit", n.Tier.Stats().On, "%s: damage that a start finds makes the tier start empty", name)
		require.NoError(t, n.Tier.Resize(0))
		require.Eventually(t, func() bool { left, _ := filepath.Glob(root + "/*/*.sst"); return len(left) == 0 }, time.Minute, time.Millisecond)
	}
}

func TestStartRemovesOnlyItsOwnFiles(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"photos", setPrefix + "OLD", setPrefix + "OLD.backup"} {
		require.NoError(t, os.Mkdir(filepath.Join(root, name), 0o700))
	}
	ownerlab.Start(t, ownerlab.Options{Dir: New(Options{Path: root})})
	require.Eventually(t, func() bool { _, err := os.Stat(filepath.Join(root, setPrefix+"OLD")); return err != nil }, time.Minute, time.Millisecond)
	require.DirExists(t, filepath.Join(root, "photos"))
	require.DirExists(t, filepath.Join(root, setPrefix+"OLD.backup"))
}

func TestScanAndDropKeepToTheirFile(t *testing.T) {
	f, err := dirOn(vfs.NewMem()).Open(disk.Contents{}, "A")
	require.NoError(t, err)
	for first := uint64(0); first < 6; first += 2 {
		_, err := f.Write(first, [][]byte{{'a'}, {'b'}})
		require.NoError(t, err)
	}
	require.NoError(t, f.Drop(0, 2))
	got := ""
	for first := uint64(0); first < 4; first += 2 {
		require.NoError(t, f.Scan(first, first+2, func(number uint64, row []byte) { got += fmt.Sprintf("%d%s", number, row) }))
	}
	require.Equal(t, "2a3b", got)
	require.NoError(t, f.Close())
}
