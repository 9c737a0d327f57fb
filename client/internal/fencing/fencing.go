// Package fencing has all that a client does with its Fencer. It checks that the fence is installed (installed.go) and belongs to
// the cluster's database (identity.go), and finds the sign of that database's history (history.go). Each of these checks is a
// question (question.go), and one timer repeats all three (timer.go).
// It raises fences for leases in doubt (lease.go) and for writers by tag (all_shards.go), in one queue, and reports them
// to the nodes.
//
// A fence outlives the caller that needs it, and is reported at once. Otherwise fences feed themselves:
//
//	1: a takeover leaves hundreds of shards in doubt. 2: their fences take all connections. 3: the loads time out, so no fill
//	reports a fence. 4: the next miss fences the same shard again.
//
// If the database can, one sweep raises all fences that callers wait for, and those of their owner's other shards in doubt.
// Only one client at a time looks at those other shards. A sweep skips a shard with a writer. Such a shard gets a single fence,
// which waits for that writer.
package fencing

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/loglimit"
)

// Fencer is client.Fencer. It may have the methods of checker, successorFinder, databaseIdentifier, instanceIdentifier,
// historian and sweeper.
type Fencer interface {
	Fence(ctx context.Context, cluster string, shard uint32, token uint64) error
}

// Config is what Fences needs of its client.
type Config struct {
	Fencer    Fencer // may be nil
	Router    *routing.Router
	LateLease routing.LateReply
	Logger    *slog.Logger
	Warnings  *warning.Log
	Namespace conn.Namespace

	RequestTimeout, Lease time.Duration
	IgnoreFailovers       bool

	// KeepsCopies reports whether the client will need the connections for copies.
	KeepsCopies func() bool
	// IsWriting reports whether a write function of the client has called.
	IsWriting func(context.Context) bool
	// Fill stores a value with the client's TTL.
	Fill func(ctx context.Context, lease Lease, value string, fenced bool) error
	// Tokens returns for each key a token that is above those of all intents in its shard so far, and the id of their cluster.
	Tokens func(ctx context.Context, keys []string) (tokens []uint64, cluster string, _ error)
}

// Fences is safe for concurrent use.
type Fences struct {
	Raised, Failed atomic.Uint64 // for client.Stats

	config    Config
	checker   checker // nil unless the Fencer is one
	installed installation
	ownership ownership
	history   history
	refusals  refusals
	timer     timer

	sweeper    sweeper // likewise
	onlySingly atomic.Bool
	swept      sync.Map      // has the shard.Epoch in which a target was last looked at
	places     chan struct{} // has a token for each single fence that has just begun

	mu       sync.Mutex
	last     map[target]*job
	unfenced []string // see RaiseAll
}

// New returns the fences of a client.
func New(config Config) *Fences {
	f := &Fences{
		config: config, sweeper: sweeperOf(config.Fencer),
		places: make(chan struct{}, singlesAtOnce), last: make(map[target]*job),
	}
	f.checker, _ = config.Fencer.(checker)
	if !config.IgnoreFailovers {
		f.history.historian, _ = config.Fencer.(historian)
	}
	f.history.patient.grace = probeGrace
	f.history.short.grace = probeGrace
	f.history.log = loglimit.NewKeyed(failoversInLog, failoversInLog)
	f.onlySingly.Store(f.sweeper == nil)
	return f
}
