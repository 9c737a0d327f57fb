// Package warmfile writes and reads the file in which a clean stop saves values for the next start. The file can be read only
// once, and a copy of it is rejected, because its values may have been invalidated since.
//
// The file is a list of frames: length (u32), CRC-32C (u32), bytes. The first frame contains the version of the format and the
// identity of the file.
package warmfile

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/leasecache/leasecache/internal/atomicfile"
)

const (
	// Name is the file's name in its directory.
	Name = "values"

	tempSuffix = ".tmp"
	format     = "leasecache values 1 "
	frameHead  = 8

	// syncEvery bounds what the last sync has to write, so that a writer can keep to a time limit.
	syncEvery = 32 << 20
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errDamaged = errors.New("the file is damaged")
	errForeign = errors.New("the file is a copy, or was written in another format")
)

// Write creates the file in dir from the frames that fill writes. After an error it leaves no file.
func Write(dir string, fill func(write func(frame []byte) error) error) error {
	o := atomicfile.Options{Durability: atomicfile.SyncContent, TempSuffix: tempSuffix}
	if err := atomicfile.WriteFunc(filepath.Join(dir, Name), o, func(f *os.File) error { return writeFrames(f, fill) }); err != nil {
		return err
	}
	_ = atomicfile.SyncDir(dir) // losing the file only causes a cold start
	return nil
}

// writeFrames writes the frame with the identity of f, and then the frames of fill.
func writeFrames(f *os.File, fill func(write func(frame []byte) error) error) error {
	var buf []byte
	unsynced := 0
	write := func(frame []byte) error {
		buf = binary.BigEndian.AppendUint32(buf[:0], uint32(len(frame)))
		buf = append(binary.BigEndian.AppendUint32(buf, crc32.Checksum(frame, castagnoli)), frame...)
		n, err := f.Write(buf)
		if unsynced += n; err == nil && unsynced >= syncEvery {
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
	f     *os.File
	left  int64
	frame []byte
}

// Take opens the file in dir and durably deletes it. The error wraps fs.ErrNotExist if there is none.
func Take(dir string) (*Reader, error) {
	_ = os.Remove(filepath.Join(dir, Name+tempSuffix)) // left by a process that was killed while saving
	f, err := os.Open(filepath.Join(dir, Name))
	if err != nil {
		return nil, err
	}
	want := format + identity(f)
	info, err := f.Stat()
	if err := errors.Join(err, os.Remove(f.Name()), atomicfile.SyncDir(dir)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r := &Reader{f: f, left: info.Size()}
	if first, err := r.Read(); err != nil {
		return nil, errors.Join(errDamaged, f.Close())
	} else if string(first) != want {
		return nil, errors.Join(errForeign, f.Close())
	}
	return r, nil
}

// Read returns the next frame, which is valid until the next call, or io.EOF.
func (r *Reader) Read() ([]byte, error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r.f, head[:]); err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(head[:]))
	if r.left -= frameHead + n; r.left < 0 {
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
