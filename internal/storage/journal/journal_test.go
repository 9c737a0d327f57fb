package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// faultyDisk loses what is not synced in a power failure. As Linux does, it drops the bytes of a sync that fails.
type faultyDisk struct {
	*vfs.MemFS
	full, syncsFail  atomic.Bool
	capacity         atomic.Int64 // in bytes; 0 is unlimited
	tableSyncsToFail atomic.Int32
	trouble          atomic.Pointer[error]
}

type faultyFile struct {
	vfs.File
	disk    *faultyDisk
	isTable bool
	dirty   [][2]int64 // offset and length
}

func (d *faultyDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if d.full.Load() {
		return nil, syscall.ENOSPC
	}
	f, err := d.MemFS.Create(name, c)
	return &faultyFile{File: f, disk: d, isTable: strings.HasSuffix(name, ".sst")}, err
}

func (d *faultyDisk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.MemFS.OpenReadWrite(name, c, o...)
	return &faultyFile{File: f, disk: d}, err
}

func (f *faultyFile) WriteAt(b []byte, at int64) (int, error) {
	if f.disk.full.Load() || !f.fits(at+int64(len(b))) {
		return 0, syscall.ENOSPC
	}
	f.dirty = append(f.dirty, [2]int64{at, int64(len(b))})
	return f.File.WriteAt(b, at)
}

func (f *faultyFile) SyncData() error {
	dirty := f.dirty
	f.dirty = nil
	if fails := f.disk.syncsFail.Load() || f.isTable && f.disk.tableSyncsToFail.Add(-1) >= 0; !fails {
		return f.File.Sync()
	}
	for _, d := range dirty {
		_, _ = f.File.WriteAt(make([]byte, d[1]), d[0])
	}
	return syscall.EIO
}

func (d *faultyDisk) config() *Config {
	return &Config{
		Dir: "journal", Log: slog.New(slog.DiscardHandler), Trouble: func(err error) { d.trouble.Store(&err) }, Synced: func() {}, files: d,
	}
}

func (d *faultyDisk) afterPowerFailure() *faultyDisk {
	return &faultyDisk{MemFS: d.CrashClone(vfs.CrashCloneCfg{})}
}

func (d *faultyDisk) rows(t *testing.T) map[string]string {
	rows := make(map[string]string)
	require.NoError(t, d.config().Read(func(key, value []byte) error {
		rows[string(key)] = string(value)
		return nil
	}))
	return rows
}

func (d *faultyDisk) endsCleanly(t *testing.T) bool {
	isClean, err := d.config().Check()
	require.NoError(t, err)
	return isClean
}

// damage changes the first byte of a text in the newest log.
func (d *faultyDisk) damage(t *testing.T, text string) {
	names, err := d.List("journal")
	require.NoError(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
	f, err := d.OpenReadWrite("journal/"+slices.Max(names), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	all, err := io.ReadAll(f)
	require.NoError(t, err)
	at := bytes.Index(all, []byte(text))
	require.Positive(t, at)
	_, err = f.WriteAt([]byte{^all[at]}, int64(at))
	require.NoError(t, errors.Join(err, f.Close()))
}

func create(t *testing.T) (*faultyDisk, *DB) {
	d := &faultyDisk{MemFS: vfs.NewCrashableMem()}
	db, err := d.config().Open(true)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return d, db
}

func commit(t *testing.T, db *DB, key, value string) {
	db.Set([]byte(key), []byte(value))
	require.NoError(t, db.Commit())
}

// The logs are used again from the third megabyte on, so their ends have the bytes of earlier ones.
func TestAPowerFailureLeavesAllCommitsAndACleanEnd(t *testing.T) {
	d, db := create(t)
	want, rng := make(map[string]string), rand.New(rand.NewPCG(1, 2))
	for i := range 1500 {
		key := fmt.Sprint(rng.IntN(300))
		if rng.IntN(5) == 0 {
			db.DeleteRange([]byte(key), []byte(key+"~"))
			maps.DeleteFunc(want, func(k, _ string) bool { return strings.HasPrefix(k, key) })
		}
		want[key] = fmt.Sprint(i, strings.Repeat("x", rng.IntN(10_000)))
		commit(t, db, key, want[key])
		if db.Delete([]byte("0")); i%50 == 0 {
			after := d.afterPowerFailure()
			require.Equal(t, want, after.rows(t), "a change counts from its commit on")
			require.True(t, after.endsCleanly(t), i)
		}
		delete(want, "0")
	}
}

func TestAFailedWriteIsRepeatedUntilItSucceeds(t *testing.T) {
	for _, want := range []error{syscall.ENOSPC, syscall.EIO} {
		d, db := create(t)
		commit(t, db, "a", "1")
		fault := map[error]*atomic.Bool{syscall.ENOSPC: &d.full, syscall.EIO: &d.syncsFail}[want]
		fault.Store(true)
		db.Set([]byte("b"), []byte("2"))
		done := make(chan error, 1)
		go func() { done <- db.Commit() }()
		require.Eventually(t, func() bool { return d.trouble.Load() != nil }, time.Minute, time.Millisecond)
		require.Equal(t, want, *d.trouble.Load())
		require.Empty(t, done)
		require.Equal(t, map[string]string{"a": "1"}, d.afterPowerFailure().rows(t))

		fault.Store(false)
		require.NoError(t, <-done)
		require.NoError(t, *d.trouble.Load())
		commit(t, db, "c", "3")
		require.Equal(t, map[string]string{"a": "1", "b": "2", "c": "3"}, d.afterPowerFailure().rows(t), want)
	}
}

func TestATableWhoseSyncFailsIsWrittenAgain(t *testing.T) {
	d, db := create(t)
	d.tableSyncsToFail.Store(1)
	for i := range 20 {
		commit(t, db, fmt.Sprint(i), strings.Repeat("x", 300_000))
	}
	require.Negative(t, d.tableSyncsToFail.Load())
	require.Len(t, d.afterPowerFailure().rows(t), 20)
}

func TestDamageIsNeverTakenForACleanEnd(t *testing.T) {
	d, db := create(t)
	commit(t, db, "a", "the first value")
	for range 100 {
		commit(t, db, "b", strings.Repeat("x", 1000))
	}
	commit(t, db, "c", "the last value")

	after := d.afterPowerFailure()
	after.damage(t, "the first value")
	require.Error(t, after.config().Read(func(_, _ []byte) error { return nil }))

	after = d.afterPowerFailure() // so the number of the last commit is lost
	after.damage(t, "the last value")
	require.NotContains(t, after.rows(t), "c")
	require.False(t, after.endsCleanly(t))
}

func TestACloseAbandonsItsTablesAndKeepsTheirRows(t *testing.T) {
	d := &faultyDisk{MemFS: vfs.NewCrashableMem()}
	value := strings.Repeat("x", 300_000)
	for i := range 30 {
		db, err := d.config().Open(i == 0)
		require.NoError(t, err)
		for j := range 1 + i%5 {
			commit(t, db, fmt.Sprint(i, j), value)
		}
		require.NoError(t, db.Close())
		require.True(t, d.endsCleanly(t))
	}
	d.full.Store(true)
	require.Len(t, d.rows(t), 90, "reading needs no room")
}
