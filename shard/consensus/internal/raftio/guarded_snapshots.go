package raftio

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// guardedSnaps prevents raft from returning to a snapshot that is older than this node's log.
// Raft 1.7.3 installs whatever a leader of the newest term sends, however late it arrives:
//
//	1 n2 lags behind and pauses. The leader sends a snapshot of 100 and, without a reply, sends
//	  it again. 2 n2 continues: it installs the second copy, stores entries up to 110, and
//	  acknowledges them. 3 It installs the first copy: its State is that of 100 again, and 101
//	  to 110 are deleted, as from every log without gaps (guardedLog).
//
// The check is done when the snapshot is opened: raft's main goroutine, the only one that adds
// entries to the log, waits for that.
type guardedSnaps struct {
	raft.SnapshotStore
	log raft.LogStore

	mu       sync.Mutex
	received map[string]bool // by id: from another node, and not opened yet
}

// errOldSnapshot reaches the leader as text, also in a cluster of mixed releases, so its text must not change.
var errOldSnapshot = errors.New("the received snapshot is older than this node's log")

func (g *guardedSnaps) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := g.SnapshotStore.Create(v, index, term, c, at, t)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.received == nil {
		g.received = make(map[string]bool)
	}
	g.received[sink.ID()] = true
	return receivedSink{sink, g}, nil
}

// receivedSink writes a snapshot from another node, or one of this node, which Persist marks.
type receivedSink struct {
	raft.SnapshotSink
	g *guardedSnaps
}

func (m receivedSink) markOwn() { m.g.take(m.ID()) }

func (m receivedSink) Cancel() error {
	m.g.take(m.ID())
	return m.SnapshotSink.Cancel()
}

func (g *guardedSnaps) take(id string) (came bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	came = g.received[id]
	delete(g.received, id)
	return came
}

// Open opens a snapshot at the start, to install it, or to send it to another node.
func (g *guardedSnaps) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := g.SnapshotStore.Open(id)
	if err != nil || !g.take(id) {
		return meta, r, err
	}
	past, err := g.isOld(meta)
	if err == nil && past {
		err = fmt.Errorf("%w: %d of term %d", errOldSnapshot, meta.Index, meta.Term)
	}
	if err != nil {
		return nil, nil, errors.Join(err, r.Close())
	}
	return meta, r, nil
}

// isOld reports whether the log continues after the snapshot, or a newer one exists. An entry
// of another term at that index was not agreed on, and that log must be replaced.
func (g *guardedSnaps) isOld(meta *raft.SnapshotMeta) (bool, error) {
	first, err := g.log.FirstIndex()
	if err != nil {
		return false, err
	}
	last, err := g.log.LastIndex()
	if err != nil {
		return false, err
	}
	switch {
	case last >= meta.Index && first > meta.Index:
		return true, nil
	case last >= meta.Index:
		var l raft.Log
		if err := g.log.GetLog(meta.Index, &l); err != nil {
			return false, err
		}
		return l.Term == meta.Term, nil
	}
	all, err := g.List()
	return slices.ContainsFunc(all, func(m *raft.SnapshotMeta) bool { return m.Index > meta.Index }), err
}

// Snapshot is the encoded state of this node. An FSM must return its snapshots as this type, so that
// they are not mistaken for snapshots from another node, which are refused if the log is newer.
type Snapshot []byte

// Persist implements raft.FSMSnapshot.
func (s Snapshot) Persist(sink raft.SnapshotSink) error {
	if m, ok := sink.(receivedSink); ok {
		m.markOwn()
	}
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (Snapshot) Release() {}
