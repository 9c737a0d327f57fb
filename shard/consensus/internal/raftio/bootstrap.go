package raftio

import (
	"errors"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// Raft's keys in its StableStore.
var (
	currentTermKey  = []byte("CurrentTerm")
	lastVoteTermKey = []byte("LastVoteTerm")
)

// Bootstrap makes this node the only voter of a new cluster. It does nothing if the disk has an entry, a snapshot, a vote or
// a later term than the first. Only a node that is forming its own cluster may call it.
//
// The first term alone does not count, because raft bootstraps with two writes:
//
//	1 It stores the first term. 2 The process is killed before the first entry. 3 The next process finds no voter, and waits for ever.
func (a *Adapter) Bootstrap(d *Disk) error {
	term, err := storedNumber(d.bolt, currentTermKey)
	if err != nil {
		return err
	}
	votedIn, err := storedNumber(d.bolt, lastVoteTermKey)
	if err != nil || term > 1 || votedIn > 0 {
		return err
	}
	err = raft.BootstrapCluster(a.config(), d.log, withoutTerm{d.bolt}, d.snaps, a.trans, onlyVoter(a.opts.Node, a.trans.LocalAddr()))
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil
	}
	return err
}

// storedNumber reads a number from Raft's stable store. It returns 0 for a key that was never stored.
func storedNumber(store raft.StableStore, key []byte) (uint64, error) {
	n, err := store.GetUint64(key)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return 0, nil
	}
	return n, err
}

// withoutTerm hides the stored term from raft.BootstrapCluster.
type withoutTerm struct{ raft.StableStore }

func (withoutTerm) GetUint64([]byte) (uint64, error) { return 0, nil }
