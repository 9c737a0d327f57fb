package target

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// diskPath is the place of Options.Disk in the server's directory.
const diskPath = "disk"

// eachFile visits the files below a path in the server's directory, except those that the server removes meanwhile.
func (s *Server) eachFile(below string, visit func(*os.File) error) error {
	return filepath.WalkDir(filepath.Join(s.dir, below), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var f *os.File
			if f, err = os.Open(path); err == nil {
				err = errors.Join(visit(f), f.Close())
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// OnDisk is the space in bytes that the server's values take on disk.
func (s *Server) OnDisk() (bytes int64, err error) {
	err = s.eachFile(diskPath, func(f *os.File) error {
		var stat unix.Stat_t
		err := unix.Fstat(int(f.Fd()), &stat)
		bytes += stat.Blocks * 512
		return err
	})
	return bytes, err
}

// CacheFiles brings the server's files into the page cache, or removes them from it. The cache keeps what is not synced, and
// all of a file system in memory.
func (s *Server) CacheFiles(cached bool) error {
	return s.eachFile("", func(f *os.File) error {
		if !cached {
			return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		}
		_, err := io.Copy(io.Discard, f)
		return err
	})
}

// FromDevice is the number of bytes that the server has read past the page cache.
func (s *Server) FromDevice() (int64, error) {
	p, err := procfs.NewProc(s.cmd.Process.Pid)
	if err != nil {
		return 0, err
	}
	counts, err := p.IO()
	return int64(counts.ReadBytes), err
}
