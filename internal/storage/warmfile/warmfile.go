// Package warmfile writes and reads the files in which a clean stop saves values for the next start. A copy of such a file is
// recognized, because its values may have been invalidated since.
//
// A file is a list of frames: length (u32), CRC-32C (u32), bytes. The first frame contains the version of the format and the
// identity of the file.
package warmfile

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/leasecache/leasecache/internal/atomicfile"
)

// The names of the files in their directory.
const (
	// Name has the cached values. It is read only once.
	Name = "values"
	// DurableName has the durable values that 0.15.0 has saved.
	DurableName = "durable-values"
)

const (
	tempSuffix = ".tmp"
	format     = "leasecache values 1 "
	frameHead  = 8

	// syncEvery bounds what the last sync has to write, so that a writer can keep to a time limit.
	syncEvery = 32 << 20
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errDamaged = errors.New("the file is damaged")
	// ErrFormat is the error for an intact file that this release cannot read.
	ErrFormat = errors.New("the file was written in another format")
)

// Write creates a file in dir from the frames that fill writes. After an error it leaves no new file.
func Write(dir, name string, fill func(write func(frame []byte) error) error) error {
	o := atomicfile.Options{Durability: atomicfile.SyncContent, TempSuffix: tempSuffix}
	if err := atomicfile.WriteFunc(filepath.Join(dir, name), o, func(f *os.File) error { return writeFrames(f, fill) }); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

// writeFrames writes the frame with the identity of f, and then the frames of fill.
func writeFrames(f *os.File, fill func(write func(frame []byte) error) error) error {
	var buf []byte
	unsynced := 0
	write := func(frame []byte) error {
		buf = binary.BigEndian.AppendUint32(buf[:0], uint32(len(frame)))
		buf = append(binary.BigEndian.AppendUint32(buf, crc32.Checksum(frame, castagnoli)), frame...)
		n, err := f.Write(buf)
		unsynced += n
		if err == nil && unsynced >= syncEvery {
			unsynced, err = 0, f.Sync()
		}
		return err
	}
	if err := write([]byte(format + identity(f))); err != nil {
		return err
	}
	return fill(write)
}

// Reader reads the frames of a file.
type Reader struct {
	// IsCopy means that this is not the file that was written.
	IsCopy bool

	f     *os.File
	left  int64
	frame []byte
}

// Open opens a file in dir. The error wraps fs.ErrNotExist if there is none.
func Open(dir, name string) (*Reader, error) {
	_ = os.Remove(filepath.Join(dir, name+tempSuffix)) // left by a process that was killed while saving
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r := &Reader{f: f, left: info.Size()}
	first, err := r.Read()
	if err != nil || len(first) == 0 { // zeros read as empty frames
		return nil, errors.Join(fmt.Errorf("cannot read its first frame: %w", cmp.Or(err, errDamaged)), f.Close())
	}
	written, isKnown := strings.CutPrefix(string(first), format)
	if !isKnown {
		return nil, errors.Join(ErrFormat, f.Close())
	}
	r.IsCopy = written != identity(f)
	return r, nil
}

// Remove durably deletes the file, which can still be read.
func (r *Reader) Remove() error {
	return errors.Join(os.Remove(r.f.Name()), atomicfile.SyncDir(filepath.Dir(r.f.Name())))
}

// Rename durably gives the file another name in its directory.
func (r *Reader) Rename(name string) error {
	dir := filepath.Dir(r.f.Name())
	return errors.Join(os.Rename(r.f.Name(), filepath.Join(dir, name)), atomicfile.SyncDir(dir))
}

// Read returns the next frame, which is valid until the next call, or io.EOF.
func (r *Reader) Read() ([]byte, error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r.f, head[:]); err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(head[:]))
	r.left -= frameHead + n
	if r.left < 0 {
		return nil, fmt.Errorf("%w: it is truncated", errDamaged)
	}
	r.frame = slices.Grow(r.frame[:0], int(n))[:n]
	if _, err := io.ReadFull(r.f, r.frame); err != nil {
		return nil, err
	}
	if crc32.Checksum(r.frame, castagnoli) != binary.BigEndian.Uint32(head[4:]) {
		return nil, fmt.Errorf("%w: a checksum is wrong", errDamaged)
	}
	return r.frame, nil
}

// Close frees the file's space on the disk.
func (r *Reader) Close() error { return r.f.Close() }

// inode returns the number of a file's inode. After an error it returns a text that matches no other.
func inode(f *os.File) string {
	var st syscall.Stat_t
	if err := syscall.Fstat(int(f.Fd()), &st); err != nil {
		return rand.Text()
	}
	return fmt.Sprint(st.Ino)
}
