package consensus

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/filelock"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

// Recovery describes a recovery from a lost majority.
type Recovery struct {
	Node    string
	Cluster string
	Voters  []string // of the lost cluster, ascending
	Members []string // of the lost cluster, ascending; they stay on the list until they are removed
	Shards  int
	Entries uint64 // how many entries of the log this node has
	// Wait is how long nothing is served after the start, as nodes that were cut off may still
	// serve. Closed is how long readers are then sent to the source.
	Wait, Closed time.Duration
}

// Recover makes the node of a data directory the first one of a cluster with the same id,
// because the majority of the voters is lost for good. Unless sure, it changes nothing and
// returns what it would do. The node must not run.
//
// Entries that the lost nodes agreed on without this node are lost. Epochs continue far above
// any that can have been used, every shard is in doubt, and former members are refused: see
// control.State.Recover.
//
// After a crash in the middle the node does not start until Recover has run again:
//
//	1 The snapshot with the new state exists; the crash comes before the old log is removed. 2
//	  The node starts with the new state. 3 A node joins and gets the log from its beginning:
//	  its State does not have the recovery.
func Recover(dir string, sure bool) (Recovery, error) {
	lock, err := lockStopped(dir)
	if err != nil {
		return Recovery{}, err
	}
	defer lock.Close()
	id, err := readIdentity(dir, &Config{})
	if err != nil {
		return Recovery{}, err
	}
	_, err = raftio.Inspect(dir)
	if errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w: recover another node", err)
	}
	if err != nil {
		return Recovery{}, err
	}
	d, err := raftio.OpenDisk(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return Recovery{}, err
	}
	defer d.Close()
	was, err := replay(d)
	if err != nil {
		return Recovery{}, fmt.Errorf("data directory %s: %w", dir, err)
	}
	r, err := was.recovery(&id)
	if err != nil || !sure {
		return r, err
	}
	return r, was.writeRecovery(d, dir, id)
}

// lockStopped locks an existing directory of the same user; another user's files would be
// unusable for the node.
func lockStopped(dir string) (*filelock.File, error) {
	info, err := os.Stat(filepath.Join(dir, identityName))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s is not the data directory of a node (it has no %s): give --data-dir the one that leasecached was started with", dir, identityName)
	}
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if of, ok := info.Sys().(*syscall.Stat_t); ok && int(of.Uid) != os.Geteuid() {
		return nil, fmt.Errorf("data directory %s belongs to user %d: run this command as that user", dir, of.Uid)
	}
	lock, err := lockDir(dir)
	if errors.Is(err, ErrLocked) {
		err = fmt.Errorf("%w: stop the node first", err)
	}
	return lock, err
}

// replayed is the content of a data directory.
type replayed struct {
	st     *control.State
	voters raft.Configuration
	last   uint64 // index of the newest entry
}

// replay reads the newest readable snapshot and the log after it. Entries count even if no
// majority is known to have acknowledged them, because one may have.
func replay(d *raftio.Disk) (*replayed, error) {
	k := &replayed{st: new(control.State)}
	snaps, err := d.Snapshots().List()
	if err != nil {
		return nil, err
	}
	for _, s := range snaps {
		if k.st, err = restoreSnapshot(d, s.ID); err == nil {
			k.voters, k.last = s.Configuration, s.Index
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read any snapshot: recover another node: %w", err)
	}
	end, err := d.Log().LastIndex()
	if err != nil {
		return nil, err
	}
	for k.last < end {
		var l raft.Log
		if err := d.Log().GetLog(k.last+1, &l); err != nil {
			return nil, fmt.Errorf("recover another node: %w", err)
		}
		switch l.Type {
		case raft.LogCommand:
			if _, err := k.st.Execute(l.Index, l.Data); err != nil {
				return nil, err
			}
		case raft.LogConfiguration:
			k.voters = raft.DecodeConfiguration(l.Data)
		}
		k.last = l.Index
	}
	return k, nil
}

func restoreSnapshot(d *raftio.Disk, snapshot string) (*control.State, error) {
	_, r, err := d.Snapshots().Open(snapshot)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, err
	}
	return control.Restore(data)
}

// recovery returns what a recovery would do, or why it is not allowed.
func (k *replayed) recovery(id *identity) (Recovery, error) {
	r := Recovery{
		Node: id.Node, Cluster: k.st.Cluster, Members: slices.Sorted(maps.Keys(k.st.Members)), Shards: len(k.st.Shards), Entries: k.last,
		Wait: k.st.Settings.Wait(control.MaxTTL), Closed: k.st.Settings.Closure(control.MaxIntent),
	}
	for _, s := range k.voters.Servers {
		if s.Suffrage == raft.Voter {
			r.Voters = append(r.Voters, string(s.ID))
		}
	}
	slices.Sort(r.Voters)
	self, there := k.st.Members[id.Node]
	switch {
	case id.Phase == superseded: // two recovered clusters would refuse each other's nodes
		return r, errSuperseded(id)
	case k.st.Cluster == "":
		return r, fmt.Errorf("%s has no data of its cluster yet: recover another node, or start this one on an empty directory", id.Node)
	case !there || self.Removed:
		return r, fmt.Errorf("%s was removed from its cluster: recover another node", id.Node)
	case len(r.Voters) == 1 && r.Voters[0] == id.Node && id.Phase != recovering:
		return r, fmt.Errorf("%s is the only voter, so no majority is lost: start it", id.Node)
	}
	return r, nil
}

// writeRecovery writes the new state to the disk.
func (k *replayed) writeRecovery(d *raftio.Disk, dir string, id identity) error {
	next := incarnationAfter(k.st.Incarnation)
	at := k.st.Members[id.Node].Peer
	if !k.st.Recover(next) {
		return fmt.Errorf("a shard of cluster %s has used nearly all its epochs: form a new cluster on an empty directory", id.Cluster)
	}
	if err := k.st.Check(); err != nil {
		return fmt.Errorf("nothing was changed, because the new state would be invalid: %w", err)
	}
	id.Phase = recovering
	if err := id.save(dir); err != nil {
		return err
	}
	if err := d.Recover(id.Node, at, k.st.Snapshot()); err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	// The names of snapshots with the same index differ only in the time.
	now, err := replay(d)
	if err == nil && now.st.Incarnation != next {
		err = errors.New("an older snapshot has a later time: correct the clock of this machine and run this again")
	}
	if err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	if err := os.RemoveAll(filepath.Join(dir, JournalDir)); err != nil { // its ids may be ahead of the log, and come again
		return err
	}
	id.Incarnation, id.Phase = next, member
	return id.save(dir)
}

// incarnationAfter returns a new number above all earlier ones. Its lower half is random, so
// that two nodes that are both recovered, against all advice, form two clusters.
func incarnationAfter(now uint64) uint64 {
	return (now>>32+1)<<32 | uint64(rand.Uint32())
}
