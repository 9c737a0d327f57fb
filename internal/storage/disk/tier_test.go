package disk_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/shard"
)

// lab is a tier of 1 MiB with one index. The row of key i has 1,000 bytes and begins with i.
type lab struct {
	*disk.Tier
	dir   memdisk.Dir
	log   bytes.Buffer
	mu    sync.Mutex
	index disk.Index
}

func withLab(t *testing.T, memory int64, test func(*testing.T, *lab)) {
	bubble.Test(t, func(t *testing.T) {
		l := new(lab)
		l.Tier = disk.New(disk.Options{Dir: &l.dir, Size: 1 << 20, Memory: memory, Logger: slog.New(slog.NewTextHandler(&l.log, nil))})
		l.index = l.NewIndex()
		l.Start(l, disk.Contents{}, nil)
		defer l.Close(context.Background())
		test(t, l)
	})
}

func (l *lab) Compact(number uint64, row []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index.Rewrite(shard.Hash(row), number, row)
}

func (l *lab) Prune() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index.Prune(func() {})
}

func row(i int) []byte { return append(fmt.Appendf(nil, "%8d", i), make([]byte, 992)...) }

func (l *lab) admit(from, to int, reused bool) {
	for i := from; i < to; i++ {
		l.mu.Lock()
		l.index.Admit(shard.Hash(row(i)), reused, row(i), nil)
		l.mu.Unlock()
		synctest.Wait()
	}
}

// found counts the keys whose rows can be read.
func (l *lab) found(from, to int) (n int) {
	for i := from; i < to; i++ {
		l.mu.Lock()
		number, ok := l.index.Find(shard.Hash(row(i)))
		l.mu.Unlock()
		if ok && bytes.Equal(row(i), l.Read([]uint64{number}, time.Second)[0]) {
			n++
		}
	}
	return n
}

func TestFullTierAdmitsByReuse(t *testing.T) {
	withLab(t, 4<<20, func(t *testing.T, l *lab) {
		l.admit(0, 3000, false)
		require.Equal(t, 900, l.found(0, 900), "a scan does not replace them")
		require.Less(t, l.Stats().Writes, uint64(1000))
		l.admit(2990, 3000, false)
		l.admit(3000, 3500, true)
		require.Equal(t, 510, l.found(2990, 3500))
		require.Zero(t, l.found(0, 300))
		written := l.Stats().Writes
		l.admit(3000, 3500, true)
		require.Equal(t, written, l.Stats().Writes, "they have their rows")
		require.LessOrEqual(t, l.dir.Rows()*1000, 1<<20)
	})
}

func TestIndexKeepsItsMemory(t *testing.T) {
	withLab(t, 8<<10, func(t *testing.T, l *lab) {
		l.admit(0, 2000, true)
		require.InDelta(t, l.Stats().MaxRows, l.index.Len(), 33, "within one file")
		require.Equal(t, 250, l.found(1750, 2000))
	})
}

// The blocks of void rows take memory. That must lead to compactions, as a full disk does, and not to the loss of the oldest rows.
func TestVoidRowsBeyondTheMemoryAreCompacted(t *testing.T) {
	withLab(t, 2<<10, func(t *testing.T, l *lab) {
		l.admit(0, 10, false)
		for i := 10; i < 700; i++ { // less than the size
			l.admit(i, i+1, false)
			l.mu.Lock()
			l.index.Delete(shard.Hash(row(i)))
			l.mu.Unlock()
		}
		require.Positive(t, l.Stats().Compactions)
		require.Equal(t, 10, l.found(0, 10))
	})
}

func TestFirstReadsOfFilesMayBeSlow(t *testing.T) {
	withLab(t, 4<<20, func(t *testing.T, l *lab) {
		l.admit(0, 500, false)
		l.dir.Before(func(operation string) error {
			if operation == "prepare" {
				time.Sleep(time.Second / 2)
			}
			return nil
		})
		require.Equal(t, 500, l.found(0, 500))
	})
}

func TestLongReadDoesNotDelayOthers(t *testing.T) {
	withLab(t, 4<<20, func(t *testing.T, l *lab) {
		l.admit(0, 500, false)
		l.dir.Before(func(operation string) error {
			if operation == "read" {
				time.Sleep(time.Millisecond)
			}
			return nil
		})
		long := make(chan [][]byte, 1)
		l.BeginRead(l.index.Numbers(func() {}), time.Second, func(rows [][]byte) { long <- rows })
		began := time.Now()
		require.Equal(t, 1, l.found(0, 1))
		require.LessOrEqual(t, time.Since(began), 2*time.Millisecond)
		require.NotContains(t, <-long, []byte(nil))
	})
}

func TestResize(t *testing.T) {
	withLab(t, 4<<20, func(t *testing.T, l *lab) {
		l.admit(0, 900, true)
		require.NoError(t, l.Resize(500_000))
		synctest.Wait()
		require.LessOrEqual(t, l.dir.Rows(), 500)
		require.Equal(t, 400, l.found(500, 900))
		require.NoError(t, l.Resize(0))
		synctest.Wait()
		require.Zero(t, l.dir.Rows()+l.index.Len())
		require.NoError(t, l.Resize(4<<20))
		l.admit(1000, 3000, false)
		require.Equal(t, 2000, l.found(0, 3000))
		l.index.Clear()
		synctest.Wait()
		require.Zero(t, l.dir.Rows(), "files without valid rows are dropped")

		require.NotContains(t, l.log.String(), "less free space")
		require.NoError(t, l.Resize(1<<40))
		synctest.Wait()
		require.Contains(t, l.log.String(), "less free space")
	})
}

func TestFaultsSwitchTheTierOff(t *testing.T) {
	for _, c := range []struct {
		operation string
		takes     time.Duration
		err       error
		says      string
	}{
		{"write", 0, syscall.ENOSPC, "cannot write a file: no space left"},
		{"read", 0, syscall.EIO, "cannot read a row: input/output error"},
		{"drop", 0, syscall.EROFS, "cannot drop a file: read-only"},
		{"write", time.Hour, nil, "too slow"},
		{"read", time.Hour, nil, "too slow"},
		{"read", 200 * time.Millisecond, nil, "32 reads in a row"},
	} {
		withLab(t, 4<<20, func(t *testing.T, l *lab) {
			l.admit(0, 900, true)
			l.dir.Before(func(operation string) error {
				if operation != c.operation {
					return nil
				}
				time.Sleep(c.takes)
				return c.err
			})
			began := time.Now()
			l.admit(900, 1200, true)
			require.Zero(t, time.Since(began), "an eviction does not wait")
			l.found(500, 550)
			time.Sleep(30*time.Second - time.Since(began))
			require.Equal(t, 30*time.Second, time.Since(began))
			require.ErrorContains(t, l.Stats().Fault, c.says)
			require.Contains(t, l.log.String(), c.says)
			require.Zero(t, l.found(0, 1200))

			l.dir.Before(nil)
			require.NoError(t, l.Resize(1<<20))
			l.admit(2000, 2100, false)
			time.Sleep(2 * time.Hour) // the operation that hung ends
			require.Equal(t, 100, l.found(0, 2100))
		})
	}
}

func TestVoidRowsAreRoom(t *testing.T) {
	withLab(t, 4<<20, func(t *testing.T, l *lab) {
		l.admit(0, 1000, true)
		for i := range 900 {
			l.index.Delete(shard.Hash(row(i)))
		}
		l.admit(1000, 1300, false)
		require.Equal(t, 400, l.found(900, 1300))
	})
}
