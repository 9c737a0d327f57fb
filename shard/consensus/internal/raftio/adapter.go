package raftio

import (
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/peer"
)

// Options configure an Adapter. All fields are required.
type Options struct {
	Node   string // the id of this node
	Logger *slog.Logger
	// Ended is closed when the node ends. Writes are not retried after that.
	Ended <-chan struct{}
	// DiskChanged is called when DiskError begins or ceases to return an error. It must not block.
	DiskChanged func()
	// Resend is called when a follower that has missed entries replies again. It must make raft
	// replicate, and must not block.
	Resend func()
	// WrapLog and WrapVotes return the stores that raft uses, given those of the Disk. Tests
	// inject disk faults with them.
	WrapLog   func(raft.LogStore) raft.LogStore
	WrapVotes func(raft.StableStore) raft.StableStore
}

// Network describes how raft reaches other nodes.
type Network struct {
	Listener net.Listener  // accepts the raft streams of the cluster port
	Addr     string        // the host:port at which other nodes reach this one
	Peers    peer.Config   // for dialling other nodes
	Timeout  time.Duration // of one request
	// Found returns a node's address if it differs from the one in raft's log. It may be nil.
	Found func(node string) (hostport string, ok bool)
}

// Adapter connects the raft instance of one node to its disk and its network. Any goroutine may call
// DiskError, SlowWrite and Committed at any time. The package comment has the order of the other methods.
type Adapter struct {
	opts   Options
	log    hclog.Logger
	writes diskWrites
	beats  *heartbeats
	trans  orderedTransport          // set by Connect
	raft   atomic.Pointer[raft.Raft] // set by Start

	disks    peerDisks
	election election
	yielded  atomic.Uint64 // the last term in which this node has given up the lead
}

// New returns an Adapter. It opens nothing and starts no goroutine.
func New(o Options) *Adapter {
	return &Adapter{
		opts:   o,
		log:    raftLog(o.Logger),
		writes: diskWrites{log: o.Logger, ended: o.Ended, changed: o.DiskChanged},
		disks:  peerDisks{of: make(map[raft.ServerID]*peerDisk)},
		beats:  newHeartbeats(o.Ended, o.Resend),
	}
}

// DiskError returns why raft cannot write its log or its vote at present, or nil. Raft does not
// see the error: it waits while the write is retried.
func (a *Adapter) DiskError() error { return a.writes.err() }

// Committed tells the followers of a commit without delay. Call it after the FSM has applied an entry.
func (a *Adapter) Committed() { a.beats.committed() }

// Connect makes the transport, which begins to accept streams. The caller must call Disconnect.
func (a *Adapter) Connect(n Network) {
	streams := &stream{Listener: n.Listener, self: Address(a.opts.Node, n.Addr), cfg: n.Peers, found: n.Found, conns: make(map[*accepted]struct{})}
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streams, MaxPool: 3, Timeout: n.Timeout, Logger: a.log,
		// No pipelines: one whose leader is deposed while requests are under way can wait for
		// ever (raft 1.7.3: pipelineDecode has ended, and AppendEntries waits for it).
		// Heartbeats of the old term and Shutdown then wait too. A log of some entries a second
		// needs no pipelines.
		MaxRPCsInFlight: 1,
	})
	a.trans = orderedTransport{NetworkTransport: network, Adapter: a, requests: make(chan raft.RPC)}
}

// Disconnect closes the listener and all streams. Call it before waiting for raft's shutdown,
// because some of raft's goroutines wait for a reply.
func (a *Adapter) Disconnect() {
	_ = a.trans.Close()
	a.trans.CloseStreams() // Close does not close the streams that this node dialled
}

// StoredServers returns the servers of the newest configuration on the disk, without starting
// raft. It restores the newest snapshot into scratch, which the caller then discards.
func (a *Adapter) StoredServers(d *Disk, scratch raft.FSM) ([]raft.Server, error) {
	c, err := raft.GetConfiguration(a.config(), scratch, d.log, d.bolt, d.snaps, a.trans)
	return c.Servers, err
}

// Start starts raft. It waits while the disk cannot be written, and returns an error if the node
// ends meanwhile. The snapshots of the FSM must have the type Snapshot.
func (a *Adapter) Start(d *Disk, fsm raft.FSM) (*raft.Raft, error) {
	log := &guardedLog{LogStore: a.opts.WrapLog(d.log), writes: &a.writes}
	votes := &guardedVotes{StableStore: a.opts.WrapVotes(d.bolt), writes: &a.writes}
	snaps := &guardedSnaps{SnapshotStore: d.snaps, log: d.log}
	r, err := newRaft(a.config(), fsm, log, votes, snaps, a.trans)
	if err != nil {
		return nil, err
	}
	a.raft.Store(r)
	log.raft.Store(r)
	a.beats.start(r)
	if r.LastIndex() > 0 && !slices.ContainsFunc(a.others(), func(s raft.Server) bool { return s.Suffrage == raft.Voter }) {
		a.setElectionTimeout(clusterTimeout) // the only voter need not wait for a leader that cannot exist
	}
	return r, nil
}

// others returns the other servers of the newest configuration.
func (a *Adapter) others() []raft.Server {
	r := a.raft.Load()
	if r == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.GetConfiguration().Configuration().Servers), func(s raft.Server) bool { return string(s.ID) == a.opts.Node })
}

// leads reports whether raft still replicates to a node in a term.
func (a *Adapter) leads(id raft.ServerID, term uint64) bool {
	r := a.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term && slices.ContainsFunc(a.others(), func(s raft.Server) bool { return s.ID == id })
}

// Deliver passes the requests of other nodes to raft. It returns when Options.Ended is closed.
func (a *Adapter) Deliver() { a.trans.deliver(a.raft.Load(), a.opts.Ended) }

func (a *Adapter) config() *raft.Config { return raftConfig(a.opts.Node, a.log) }
