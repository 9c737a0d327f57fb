package raftio

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// logSpace is allocated for the log in advance, so that it can be written while the disk is
// full. With the snapshots of config.go, a log of renewals needs 2 MiB.
const logSpace = 4 << 20

// LogName is the name of the log's file.
const LogName = "raft.db"

// Disk has raft's files in a data directory: raft.db with the log and the vote, and the folder snapshots.
type Disk struct {
	bolt  *raftboltdb.BoltStore
	log   checksumLog // in bolt
	snaps snapshotFiles
}

// OpenDisk opens the files, and creates those that are missing. The caller holds the lock of the
// directory, and must call Close.
func OpenDisk(dir string, logger *slog.Logger) (*Disk, error) { return OpenTunedDisk(dir, logger, nil) }

// OpenTunedDisk is OpenDisk for a caller that may change the options of bbolt, as tests do. tune may be nil.
func OpenTunedDisk(dir string, logger *slog.Logger, tune func(*bbolt.Options)) (*Disk, error) {
	log := raftLog(logger)
	// Without the first two options, a file that grew and shrank again writes all of its
	// free pages with every entry. NoSync stays false, because votes are in here.
	options := &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second}
	if tune != nil {
		tune(options)
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, LogName), BoltOptions: options, NoSync: options.NoSync})
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", filepath.Join(dir, LogName), err)
	}
	if err := reserveSpace(filepath.Join(dir, LogName)); err != nil {
		log.Warn("cannot allocate disk space for the log in advance", "need", logSpace, "error", err)
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, log)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("snapshots in %s: %w", dir, err), bolt.Close())
	}
	return &Disk{bolt: bolt, log: checksumLog{bolt}, snaps: snapshotFiles{snaps, filepath.Join(dir, "snapshots")}}, nil
}

// reserveSpace allocates logSpace for a file. One that is longer has holes, which get space too. It
// returns an error if there is less, which some file systems cannot say.
func reserveSpace(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := allocate(f, logSpace)
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		return nil
	case err == nil && size < logSpace:
		return fmt.Errorf("the disk is nearly full: got %d KiB", size>>10)
	}
	return err
}

// Close closes the files. Raft must have shut down.
func (d *Disk) Close() error { return d.bolt.Close() }

// Log returns the log, for reading. GetLog returns an error for a damaged entry.
func (d *Disk) Log() raft.LogStore { return d.log }

// Snapshots returns the snapshots, for reading.
func (d *Disk) Snapshots() raft.SnapshotStore { return d.snaps }

// Recover replaces the log by a snapshot with the given state, in which the node is the only
// voter. Raft must not be running.
func (d *Disk) Recover(node, hostport string, state Snapshot) error {
	_, trans := raft.NewInmemTransport("") // only encodes addresses
	config := raftConfig(node, raftLog(slog.New(slog.DiscardHandler)))
	return raft.RecoverCluster(config, recoveryFSM(state), d.log, d.bolt, d.snaps, trans, onlyVoter(node, Address(node, hostport)))
}

func onlyVoter(node string, at raft.ServerAddress) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(node), Address: at}}}
}

// recoveryFSM has the snapshot that a recovery writes, and does nothing else.
type recoveryFSM Snapshot

func (recoveryFSM) Apply(*raft.Log) any                   { return nil }
func (recoveryFSM) Restore(io.ReadCloser) error           { return nil }
func (r recoveryFSM) Snapshot() (raft.FSMSnapshot, error) { return Snapshot(r), nil }
