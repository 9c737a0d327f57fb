package pebbledir

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/disk"
)

// The first format of a set was a Pebble database. This one had three tables, of which the first was dropped.
func TestSetThatWasADatabase(t *testing.T) {
	dir := New(Options{Path: t.TempDir()})
	require.NoError(t, os.CopyFS(dir.path("A"), os.DirFS("testdata/database")))
	f, err := dir.Open(disk.Contents{Name: "A", Files: []disk.File{{From: 2, To: 4, Bytes: 627}, {From: 4, To: 6, Bytes: 627}}}, "B")
	require.NoError(t, err)
	_, err = f.Write(6, [][]byte{[]byte("row 6")})
	require.NoError(t, err)
	for number, want := range []string{"", "", "row 2", "row 3", "row 4", "row 5", "row 6", ""} {
		row, err := f.Read(uint64(number), nil)
		require.NoError(t, err)
		require.Equal(t, want, string(row))
	}
	require.NoError(t, f.Close())
}

// countingFS counts the files that are open for reading.
type countingFS struct {
	vfs.FS
	open atomic.Int32
}

type countedFile struct {
	vfs.File
	fs *countingFS
}

func (c *countingFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.Open(name, opts...)
	c.open.Add(1)
	return countedFile{f, c}, err
}

func (f countedFile) Close() error {
	f.fs.open.Add(-1)
	return f.File.Close()
}

func TestReadsWhileFilesAreClosedAndDropped(t *testing.T) {
	const tables, each, readers = 12, 400, 4
	rowOf := func(number uint64) []byte { return fmt.Append(nil, number, strings.Repeat("v", 2000)) }
	fs := &countingFS{FS: vfs.NewMem()}
	dir := dirOn(fs)
	f, err := dir.Open(disk.Contents{}, "A")
	require.NoError(t, err)
	for first := uint64(0); first < tables*each; first += each {
		var rows [][]byte
		for i := range uint64(each) {
			rows = append(rows, rowOf(first+i))
		}
		_, err := f.Write(first, rows)
		require.NoError(t, err)
	}
	var floor atomic.Uint64
	var reading sync.WaitGroup
	for r := range uint64(readers) {
		reading.Go(func() {
			var row []byte
			var err error
			for i := range uint64(1000) {
				if r == 0 && i%125 == 0 {
					to := floor.Add(each)
					assert.NoError(t, f.Drop(to-each, to))
				}
				number := (i*131 + r) % (tables * each)
				row, err = f.Read(number, row)
				if assert.NoError(t, err) && (row != nil || number >= floor.Load()) {
					assert.Equal(t, rowOf(number), row)
				}
				assert.LessOrEqual(t, int(fs.open.Load()), dir.o.OpenFiles+readers)
			}
		})
	}
	reading.Wait()
	require.NoError(t, f.Close())
	require.Zero(t, fs.open.Load())
}

// Blocks have one row or many, and Pebble shortens the keys of its index where a byte of the number changes.
func TestEveryRowIsFound(t *testing.T) {
	const first, count = 1<<32 - 3000, 6000 // with an index of two levels
	f, err := New(Options{Path: t.TempDir(), OpenFiles: 1}).Open(disk.Contents{}, "A")
	require.NoError(t, err)
	rows := make([][]byte, count)
	for i := range rows {
		rows[i] = fmt.Append(nil, i, strings.Repeat("v", []int{0, 300, 2000, 5000}[i/7%4]))
	}
	_, err = f.Write(first, rows)
	require.NoError(t, err)
	var row []byte
	for i, want := range rows {
		row, err = f.Read(first+uint64(i), row)
		require.NoError(t, err)
		require.Equal(t, want, row, "row %d", i)
	}
	var scanned [][]byte
	require.NoError(t, f.Scan(first, first+count, func(_ uint64, row []byte) { scanned = append(scanned, slices.Clone(row)) }))
	require.Equal(t, rows, scanned)
	require.NoError(t, f.Close())
}

// Whichever byte of a table is damaged, a read returns the right row or none.
func TestDamageAtEveryByte(t *testing.T) {
	dir := New(Options{Path: t.TempDir()}) // each read opens the file
	f, err := dir.Open(disk.Contents{}, "A")
	require.NoError(t, err)
	_, err = f.Write(0, [][]byte{[]byte("first"), []byte("second")})
	require.NoError(t, err)
	path := f.(*files).lastPath()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer file.Close()
	noticed := 0
	for i, b := range data {
		for _, now := range []byte{b ^ 1, b ^ 0x80, b} {
			_, err := file.WriteAt([]byte{now}, int64(i))
			require.NoError(t, err)
			f.(*files).tables[0].blocks = nil // and its index
			if row, err := f.Read(1, nil); now != b && (err != nil || row == nil) {
				noticed++
			} else {
				require.Equal(t, "second", string(row), "byte %d", i)
			}
		}
	}
	require.Greater(t, noticed, len(data))
	require.NoError(t, f.Close())
}
