package command

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/internal/watch"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/proof"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard"
)

// Server is what the rare commands need that concern the whole node.
type Server interface {
	// AppendStats appends a report of stats, without its END. Its name is empty, settings, conns, items or slabs.
	AppendStats(dst []byte, name string, at clock.Reading) ([]byte, error)
	// AppendClusterStats appends the reply to stats cluster. others has nil for a node that has not replied.
	AppendClusterStats(dst, own []byte, others map[string][]byte) []byte
	ResetStats()
	// SetMemory is cache_memlimit. An error is a memory.BudgetError, or an error of the owner.
	SetMemory(bytes int64) error
	// ShardMap returns the map by which this node routes requests.
	ShardMap() shard.Map
	// Page lists the keys of all nodes from a position on, and returns the next position.
	Page(from owner.Position, limit int) ([]owner.PageKey, owner.Position, error)
}

// Config has what a Node works with, and its settings.
type Config struct {
	Context   context.Context // ends when the server stops
	Log       *slog.Logger
	Server    Server
	Owner     *owner.Owner
	Forwarder *forward.Node
	Clock     *clock.Clock
	Session   *clock.Session
	Proofs    *proof.Table
	Users     *access.Directory
	Budget    *reply.Budget
	Stats     *stats.Counters
	Transport *transport.Counters
	Watchers  *watch.Hub

	Limits        protocol.Limits
	Turn          int      // requests of a connection that are executed before other connections have their turn
	LeaseOnly     [][]byte // prefixes of keys that plain commands may not store
	Denied        Denied
	Version       string // the reply to version
	Listeners     int    // stats conns gives them the numbers before those of the connections
	AllowShutdown bool
	NearCopies    bool // whatever takes over after a crash of this node waits for its copies
	HasDisk       bool
}

// Denied are the commands that clients may not use, as in server.Denied.
type Denied struct{ Flush, Dump, Watch bool }

// denied replies with text if the command is switched off, and reports whether it is.
func (e *executor) denied(req *protocol.Request, off bool, text string) bool {
	if off {
		e.replyLine(req, text+"\r\n", stats.Error)
	}
	return off
}

// Node has what all connections share. Any goroutine may use it after Init.
type Node struct {
	Config

	firstConnID    uint64 // random; see owner.Sender
	lastConnNumber atomic.Int64
	stopsSoon      atomic.Bool
	misdirected    atomic.Uint64  // requests whose senders took this node for the owner
	background     sync.WaitGroup // commands that wait for the keeper, the disk or other nodes
	foreign        [foreignKinds]transport.LogLimit
	flushLog       loglimit.Limiter
	flushedAt      atomic.Int64
	dumping        atomic.Bool // one dump at a time, as in memcached
	countingSizes  atomic.Bool // a connection executes stats sizes
	noCrawler      atomic.Bool // after lru_crawler disable
	shutdown       chan struct{}
	shutdownOnce   sync.Once

	selfConn  *peerConn // see ServeLocal
	mu        sync.Mutex
	peerConns map[*peerConn]struct{}
	stopped   bool
}

// Init prepares a node. Only NewWorker may come before it.
func (n *Node) Init(cfg Config) {
	n.Config, n.shutdown, n.peerConns = cfg, make(chan struct{}), make(map[*peerConn]struct{})
	n.lastConnNumber.Store(int64(cfg.Listeners - 1))
	n.firstConnID = rand.Uint64()
	n.selfConn = n.newPeerConn()
}

// AnnounceStop ends the grants of near copies. Requests are still executed.
func (n *Node) AnnounceStop() { n.stopsSoon.Store(true) }

// StopsSoon reports whether AnnounceStop was called.
func (n *Node) StopsSoon() bool { return n.stopsSoon.Load() }

// Misdirected counts the requests of clients and nodes that took this node for the owner.
func (n *Node) Misdirected() uint64 { return n.misdirected.Load() }

// Stop returns when no command runs any more. The connections of clients must be closed before.
func (n *Node) Stop() {
	n.stopPeerConns()
	n.background.Wait() // only connections start background commands
}

// ShutdownAsked returns a channel that is closed when a client sends shutdown.
func (n *Node) ShutdownAsked() <-chan struct{} { return n.shutdown }

// FlushedAt returns the time of the newest flush_all, which may be in the future; 0 for none.
func (n *Node) FlushedAt() int64 { return n.flushedAt.Load() }

// leaseOnly reports whether plain commands may not store the key.
func (n *Node) leaseOnly(key []byte) bool {
	for _, prefix := range n.LeaseOnly {
		if bytes.HasPrefix(key, prefix) {
			return true
		}
	}
	return false
}
