package raftio

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/raft"
)

// snapshotFiles makes room for snapshots on a full disk. Without a new snapshot the log would grow
// until it cannot be written either.
//
// Raft 1.7.3 leaves the part of a snapshot that it could write. Two complete ones are kept; if
// there is no space for a third, the older one is removed, and raft's next attempt can use its
// space.
type snapshotFiles struct {
	*raft.FileSnapshotStore
	dir string
}

func (s snapshotFiles) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport) (raft.SnapshotSink, error) {
	// Raft makes its files readable by all, and the operator may have made the data directory so. Snapshots have the
	// hashes of secrets. A file system without modes must not stop them.
	_ = os.Chmod(s.dir, 0o700)
	sink, err := s.FileSnapshotStore.Create(v, index, term, c, at, t)
	if err != nil {
		return nil, s.cleanUp(fmt.Sprintf("%d-%d-*", term, index), err)
	}
	return snapshotFile{sink, s}, nil
}

type snapshotFile struct {
	raft.SnapshotSink
	in snapshotFiles
}

func (f snapshotFile) Close() error  { return f.in.cleanUp(f.ID(), f.SnapshotSink.Close()) }
func (f snapshotFile) Cancel() error { return f.in.cleanUp(f.ID(), f.SnapshotSink.Cancel()) }

// cleanUp removes what is left of a snapshot that failed, and makes room for the next one.
func (s snapshotFiles) cleanUp(id string, err error) error {
	if err == nil {
		return nil
	}
	unfinished, _ := filepath.Glob(filepath.Join(s.dir, id+".tmp")) // the pattern is valid
	for _, path := range unfinished {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	complete, listErr := s.List()
	for _, older := range complete[min(1, len(complete)):] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, older.ID)))
	}
	return errors.Join(err, listErr)
}
