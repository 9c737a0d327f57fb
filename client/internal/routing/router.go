// Package routing brings requests to the owners of their keys. It has the shard map, the nodes with their connections, the detours around an
// unreachable owner, and the repetition of requests without a reply. It does not know why a request is sent.
//
// An outdated map costs time but not correctness: a node that does not own a shard names the owner, or forwards the request. So requests read the
// map without a lock. A router never mixes two clusters, because an invalidation in one does not reach the other.
package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/claims"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
)

// Package client exports these errors, and describes them.
var (
	ErrUnavailable  = errors.New("leasecache: cache unavailable")
	ErrClosed       = errors.New("leasecache: client closed")
	ErrOtherCluster = errors.New("the server belongs to another cluster")
)

// Unlimited is the limit of a request that only its context ends.
const Unlimited = 24 * time.Hour

// Config has the fields of client.Options that concern routing, and the functions of the layer above.
type Config struct {
	conn.Config
	Addrs                              []string
	PoolSize, WaitConns                int
	RequestTimeout, RetryFor, MapEvery time.Duration
	RequireCache                       bool
	Logger                             *slog.Logger

	// Unanswered reports whether an error is from NewError, and whether its request was sent.
	Unanswered func(error) (sent, ok bool)
	// ReplyError returns the error of an error line, or nil.
	ReplyError func(*conn.Reply) error
	// Admit may reject or change a request just before it is sent. Its reply is due at the given time.
	Admit func(context.Context, *conn.Conn, *protocol.Request, time.Time) error
	// SignRefused is called for each reply that refuses the sign of a read, with its reason.
	SignRefused func(reason byte)
	// OwnersChanged is called when a node has got its first shard, or lost its last one.
	OwnersChanged func()
}

// BatchError is an error of Config.Admit that also rejects the later requests of a batch.
type BatchError struct{ Err error }

func (e BatchError) Error() string { return e.Err.Error() }
func (e BatchError) Unwrap() error { return e.Err }

// Router is safe for concurrent use. checkingAddrs and adopting are never held together, and each is taken before nodes.mu.
type Router struct {
	config Config
	wire   conn.Factory
	claims claims.Set

	nodes         nodes                        // the known nodes, with their pools
	table         atomic.Pointer[table]        // the owner of each shard; replaced as a whole
	adopting      sync.Mutex                   // serializes adopt
	bound         atomic.Pointer[conn.Cluster] // the only cluster that the router accepts; nil until it is known, see adopt
	last          atomic.Pointer[conn.Cluster] // the cluster that a server named last
	identifying   sync.Map                     // an *identification for each *conn.Conn on which one is under way
	checkingAddrs sync.Mutex                   // serializes checkAddrs
	refresher     refresher                    // reads the shard map again

	closing     atomic.Bool               // no request is repeated any more
	lost        atomic.Pointer[time.Time] // when the first request got no reply, if none has got one since; see awayFor
	slowHolders atomic.Pointer[time.Time] // see slowHoldersFor
	decoded     atomic.Pointer[decodedMap]

	hitsWithoutCopy atomic.Uint64
	noCopies        sync.Once
	forwarded       atomic.Bool // the log says that a configured address forwards the requests

	ahead sync.Map // see FillAhead: a channel for each key, which is closed at the reply

	observer    atomic.Pointer[func(context.Context, Event)]
	moved, maps atomic.Uint64
}

// New returns a Router. It does not connect.
func New(o Config) *Router {
	rt := &Router{config: o}
	rt.refresher.wake = make(chan struct{}, 1)
	rt.wire.Init(o.Config)
	rt.claims = claims.Set{Wire: &rt.wire, Logger: o.Logger, Go: rt.Go}
	rt.nodes.init(o.StallTimeout, func(ctx context.Context, addr string) *node {
		out := &conn.Outage{Log: rt.config.Logger, Addr: addr}
		shared := rt.wire.NewPool(ctx, out, o.PoolSize, false, rt.verify)
		return &node{
			detours: detours{pools: make(map[detour]*conn.Pool), create: func() *conn.Pool {
				return rt.wire.NewPool(shared.Context(), out, o.PoolSize, false, rt.verify) // so it ends with the node
			}},
			shared:  shared,
			holder:  rt.claims.NewHolder(rt.wire.NewPool(ctx, out, 1, false, rt.verify)),
			writes:  rt.wire.NewPool(ctx, out, o.PoolSize, false, rt.verify),
			stores:  rt.wire.NewPool(ctx, out, o.PoolSize, false, rt.verify),
			mailbox: rt.wire.NewPool(ctx, out, 1, false, rt.verify),
			parked:  rt.wire.NewPool(ctx, out, o.WaitConns, true, rt.verify),
		}
	})
	t := &table{replaced: make(chan struct{}), first: rand.IntN(1 << 16), namespace: o.Namespace}
	for _, addr := range o.Addrs {
		t.nodes = append(t.nodes, rt.nodes.at(addr, 0))
	}
	rt.table.Store(t)
	return rt
}

// Close ends all repetitions, and calls finish, which may still send requests. It then closes the connections, and waits for all goroutines.
func (rt *Router) Close(finish func()) {
	rt.closing.Store(true)
	rt.claims.Close(rt.Context(), rt.nodes.holders())
	finish()
	rt.nodes.close()
	rt.refresher.end.Wait() // only connections start it, and all are closed
}

// Context ends with the router.
func (rt *Router) Context() context.Context { return rt.nodes.ctx }

// Go runs fn in a goroutine for which Close waits. It returns false if the router was closed.
func (rt *Router) Go(fn func()) bool { return rt.nodes.start(fn) }

// Unexpected returns the error for a reply that does not fit its request.
func (rt *Router) Unexpected(on *conn.Conn, rep *conn.Reply) error {
	return cmp.Or(rt.config.ReplyError(rep), rt.config.NewError(on.Addr, true, fmt.Errorf("%w: unexpected reply %s", conn.ErrGarbage, rep.Code)))
}
