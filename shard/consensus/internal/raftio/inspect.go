package raftio

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// ErrDamaged means that the log's file can be read, but does not hold what was written to it.
var ErrDamaged = errors.New("damaged")

// Inspect reads the whole log of a directory, and changes nothing. It reports whether the log has an entry or a vote.
// Call it before OpenDisk, because bbolt and raft panic at damage, partly in goroutines of their own.
func Inspect(dir string) (used bool, err error) {
	path := filepath.Join(dir, LogName)
	if used, err = inspectFile(path); err == nil {
		return used, nil
	}
	// bbolt reports a failed read as it does damage. So read the file plainly, and try again in case the failure has passed.
	if err := readPlainly(path); err != nil {
		return false, fmt.Errorf("cannot read the log: %w", err)
	}
	used, err = inspectFile(path)
	var ofSystem syscall.Errno
	switch {
	case err == nil:
		return used, nil
	case errors.As(err, &ofSystem), errors.Is(err, bolterrors.ErrTimeout):
		return false, fmt.Errorf("cannot open %s: %w", path, err)
	}
	return false, fmt.Errorf("%s is %w (%w)", path, ErrDamaged, err)
}

func readPlainly(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(io.Discard, f)
	return err
}

func inspectFile(path string) (used bool, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt maps the file
	defer func() {
		if cause := recover(); cause != nil {
			used, err = false, fmt.Errorf("a page is not valid: %v", cause)
		}
	}()
	options := &bbolt.Options{ReadOnly: true, Timeout: time.Second}
	keys, err := countKeys(path, info.Size(), options)
	if err != nil || keys == 0 { // a first start may have ended before it made the buckets
		return false, err
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
	if err != nil {
		return false, err
	}
	defer store.Close()
	log := checksumLog{store}
	if err := log.check(); err != nil {
		return false, err
	}
	return raft.HasExistingState(log, store, raft.NewInmemSnapshotStore())
}

// countKeys counts the keys of a bbolt file. It also checks the order of the keys, in the leaves and in the branches that lead to
// them. bbolt does not show a branch's first key or a page's length, so a change of just those bytes still makes OpenDisk panic.
func countKeys(path string, size int64, options *bbolt.Options) (keys int, err error) {
	db, err := bbolt.Open(path, 0, options)
	if err != nil {
		return 0, err
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		if size < tx.Size() {
			return fmt.Errorf("it has %d of %d bytes", size, tx.Size())
		}
		return tx.ForEach(func(_ []byte, bucket *bbolt.Bucket) error {
			var previous []byte
			return bucket.ForEach(func(key, _ []byte) error {
				if bytes.Compare(previous, key) >= 0 || bucket.Get(key) == nil {
					return errors.New("its keys are out of order")
				}
				previous = key
				keys++
				return nil
			})
		})
	})
	return keys, err
}
