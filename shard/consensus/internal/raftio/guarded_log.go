package raftio

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// guardedLog is a log store without gaps that repeats its writes: see diskWrites.
//
// A store without gaps, which raft calls monotonic, is cleared when a snapshot was installed.
// Otherwise an entry that conflicts with the snapshot could stay, and the node would request
// the snapshot again and again (hashicorp/raft#697).
type guardedLog struct {
	raft.LogStore
	writes *diskWrites
	raft   atomic.Pointer[raft.Raft] // nil until it has started
}

func (g *guardedLog) IsMonotonic() bool { return true }

func (g *guardedLog) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// DeleteRange keeps the entries above an installed snapshot, because raft still counts on them:
//
//	1 n2 has entries up to 124 that were never agreed on. 2 It installs a snapshot of 121, and clears its
//	  log. 3 The leader sends 122. Raft looks for its own 122 to compare the terms, finds none, and rejects
//	  the entry for ever.
//
// The leader's next entry replaces them.
func (g *guardedLog) DeleteRange(from, to uint64) error {
	if g.writes.abandoned.Load() {
		return errEnding
	}
	if r := g.raft.Load(); r != nil {
		if applied := r.AppliedIndex(); from <= applied {
			to = min(to, applied)
		}
	}
	return g.LogStore.DeleteRange(from, to)
}

func (g *guardedLog) StoreLogs(logs []*raft.Log) error {
	return g.writes.do(func() error { return g.LogStore.StoreLogs(logs) })
}
