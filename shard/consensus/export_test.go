package consensus

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/leasecache/leasecache/shard/control"
)

// World replaces parts of the operating system in a simulation of whole nodes.
type World struct {
	Stable time.Duration
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	Store  func(raft.LogStore) raft.LogStore
	Votes  func(raft.StableStore) raft.StableStore
}

// In returns the Config of a node in a world.
func (c Config) In(w World) Config {
	c.stableFor, c.listen, c.dial, c.logStore, c.voteStore = w.Stable, w.Listen, w.Dial, w.Store, w.Votes
	c.tuneLog = skipSyncs
	return c
}

// skipSyncs is for tests that cut no power. They write tens of thousands of entries, and on macOS each sync flushes the drive.
func skipSyncs(o *bbolt.Options) {
	o.NoSync = true
	o.NoGrowSync = true
}

var errKilledInSim = errors.New("the simulation killed it")

// Kill ends a node like the end of its process: nothing is released or handed over.
func (n *Node) Kill() { n.end(errKilledInSim) }

// Killed reports whether an error of Run comes from Kill.
func Killed(err error) bool { return errors.Is(err, errKilledInSim) }

// Voters returns how many nodes vote, as far as this node knows.
func (n *Node) Voters() int {
	select {
	case <-n.started:
		return voters(raft.Configuration{Servers: n.servers()})
	default:
		return 0
	}
}

// AfterApplies sets a function that is called after each applied entry, before the next one.
// Call it before Run.
func (n *Node) AfterApplies(f func()) {
	applied := n.fsm.applied
	n.fsm.applied = func() { applied(); f() }
}

// TransferLeadership asks raft to transfer the leadership. It does not wait, because raft does
// not reply after its shutdown.
func (n *Node) TransferLeadership(to string) {
	if n.isStarted() {
		for _, s := range n.servers() {
			if string(s.ID) == to {
				n.transferLeadership(s)
			}
		}
	}
}

func (n *Node) isStarted() bool {
	select {
	case <-n.started:
		return true
	default:
		return false
	}
}

// AfterInstalls sets a function that raft's FSM goroutine calls after each snapshot from
// another node. Call it before Run.
func (n *Node) AfterInstalls(f func()) {
	was := n.fsm.st
	n.AfterApplies(func() {
		n.fsm.view(func(st *control.State) {
			if st != was && n.isStarted() {
				f()
			}
			was = st
		})
	})
}

// Compact makes a snapshot and deletes nearly all of the log, without waiting for it.
func (n *Node) Compact() {
	if n.isStarted() {
		c := n.raft.ReloadableConfig()
		c.TrailingLogs = 2
		_ = n.raft.ReloadConfig(c)
		n.raft.Snapshot()
	}
}
