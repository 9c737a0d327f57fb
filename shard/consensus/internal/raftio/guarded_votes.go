package raftio

import (
	"runtime"

	"github.com/hashicorp/raft"
)

// guardedVotes stores raft's term and vote, and repeats its writes: see diskWrites.
//
// If the node ends before a write has succeeded, so does the calling goroutine, which is raft's main
// one: it must not send anything with a term that is not on disk.
//
//	1 n2 votes for n1 in term 7, and the write is lost. 2 n2 restarts in term 6, and votes for
//	  n3 in term 7: two leaders of one term.
//
// The first write comes from newRaft, which gets the error.
type guardedVotes struct {
	raft.StableStore
	writes    *diskWrites
	wroteOnce bool
	err       error // of the first write
}

func (g *guardedVotes) Set(key, value []byte) error {
	return g.write(func() error { return g.StableStore.Set(key, value) })
}

func (g *guardedVotes) SetUint64(key []byte, value uint64) error {
	return g.write(func() error { return g.StableStore.SetUint64(key, value) })
}

func (g *guardedVotes) write(write func() error) error {
	first := !g.wroteOnce
	g.wroteOnce = true
	err := g.writes.do(write)
	switch {
	case err != nil && first:
		g.err = err
	case err != nil:
		runtime.Goexit()
	}
	return err
}

// newRaft is raft.NewRaft without its panic after a failed first write.
func newRaft(c *raft.Config, fsm raft.FSM, log raft.LogStore, votes *guardedVotes, snaps raft.SnapshotStore, trans raft.Transport) (r *raft.Raft, err error) {
	defer func() {
		if votes.err != nil {
			_ = recover()
			r, err = nil, votes.err
		}
	}()
	return raft.NewRaft(c, fsm, log, votes, snaps, trans)
}
