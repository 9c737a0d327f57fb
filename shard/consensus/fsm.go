package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

// fsm applies the agreed log to this node's State.
//
// mu guards the State. Only raft's FSM goroutine writes; the agent, the leader loop and others
// read. Under mu nothing blocks, no Host is called, and no lock of the data path is taken.
// Readers act after they have released it, which is safe:
//
//	1 The agent reads that shard x belongs to this node at epoch 5, and releases mu. 2 The FSM
//	  applies Expire of our session; x is at 6 with another node. 3 The agent opens x at 5.
//	  Expire was proposed after our session had expired by our own clocks, so the Host, which
//	  has the session's end, rejects all requests. 4 The change in 2 has woken the agent: it
//	  closes x.
//
// Clocks are read under mu, because an earlier reading could make an entry look older than it
// is:
//
//	1 The leader reads its clock, 10. 2 It waits for mu until 13. 3 Meanwhile a renewal that was
//	  sent at 12 is applied. 4 The leader finds the renewal and counts it from 10.
type fsm struct {
	applied func()      // called after every change, outside of mu; must not block
	endNode func(error) // ends the node
	// lost may be nil. It is called like applied, if shards have lost their durable values.
	lost func(shards int, at time.Time)

	mu      sync.RWMutex
	st      *control.State
	failed  error         // if set, no further entry is applied
	changed chan struct{} // closed by the next change

	changes changedShards
}

// changedShards are those that have changed since the agent last looked.
type changedShards struct {
	ids []shard.ID
	all bool // any may have changed
}

// add adds the result of an entry. A list of most shards would not be shorter than all of them.
func (c *changedShards) add(ids []shard.ID, shards int) {
	c.all = c.all || len(ids) == 0 || len(c.ids)+len(ids) > shards/2
	if c.all {
		c.ids = nil
		return
	}
	c.ids = append(c.ids, ids...)
}

// takeChanges returns the shards that have changed since the last call.
func (f *fsm) takeChanges() changedShards {
	f.mu.Lock()
	defer f.mu.Unlock()
	got := f.changes
	f.changes = changedShards{}
	return got
}

func newFSM(applied func(), die func(error)) *fsm {
	return &fsm{applied: applied, endNode: die, st: new(control.State), changed: make(chan struct{})}
}

// view calls look with the State, of which it must not keep anything.
func (f *fsm) view(look func(*control.State)) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	look(f.st)
}

// Apply applies one entry. If this program does not understand it, the node ends, because
// others may have applied it: no later entry may take effect here, and no snapshot may claim to
// include it.
func (f *fsm) Apply(l *raft.Log) any {
	f.mu.Lock()
	if f.failed != nil {
		f.mu.Unlock()
		return f.failed
	}
	version := f.st.Version
	r, err := f.st.Execute(l.Index, l.Data)
	if err != nil {
		f.failed = fmt.Errorf("this node cannot apply the cluster's log: %w", err)
		err = f.failed
	} else {
		if f.st.Version != version {
			f.changes.add(r.Changed, len(f.st.Shards))
		}
		f.wake()
	}
	emptied := f.st.Emptied(r)
	f.mu.Unlock()
	if emptied > 0 && f.lost != nil {
		f.lost(emptied, l.AppendedAt)
	}
	if err != nil {
		f.endNode(err)
		return err
	}
	f.applied()
	return r
}

func (f *fsm) wake() {
	close(f.changed)
	f.changed = make(chan struct{})
}

// nextChange returns a channel that the next change closes.
func (f *fsm) nextChange() <-chan struct{} {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.changed
}

// waitFor waits until this node has applied the entry at an index.
func (f *fsm) waitFor(ctx context.Context, index uint64) error {
	for {
		f.mu.RLock()
		at, failed, changed := f.st.Index, f.failed, f.changed
		f.mu.RUnlock()
		switch {
		case failed != nil:
			return failed
		case at >= index:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Snapshot encodes the State at once, because it changes while the snapshot is written: 65,536
// shards take some megabytes.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.failed != nil {
		return nil, f.failed
	}
	return raftio.Snapshot(f.st.Snapshot()), nil
}

// Restore replaces the State by a snapshot from the disk or from the leader.
func (f *fsm) Restore(r io.ReadCloser) error {
	data, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return err
	}
	st, err := control.Restore(data)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	f.mu.Lock()
	if f.failed != nil {
		f.mu.Unlock()
		return f.failed
	}
	f.st, f.changes = st, changedShards{all: true}
	f.wake()
	f.mu.Unlock()
	f.applied()
	return nil
}
