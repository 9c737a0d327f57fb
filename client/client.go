package client

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/loglimit"
)

// Client sends requests to a Leasecache server, or to all nodes of a cluster, over a
// limited number of connections to each. It is safe for concurrent use. Create one,
// share it, and pass it to cache.New for each kind of value.
type Client struct {
	// Overview
	//
	// Many goroutines share a few connections to nodes that may fail, restart or hand their shards to others. Through all
	// of that, no caller may get a value older than the database holds, and a cache that is unreachable must not stop
	// reads.
	//
	// A call passes through four layers.
	//
	//   1. Get and Update follow the protocol of leases and intents, and call the program's loader or write function.
	//   2. Routing (do, doAll) finds the owner of the key in table. It follows moved shards, and retries at other nodes.
	//   3. Each node has a pool of connections for each lane: reads, writes, and reads that the server parks.
	//   4. A connection (package internal/conn) pipelines the calls of many goroutines, and matches each reply with its request.
	//
	// The client keeps no values beyond the calls that want them, except for the time that a node grants (cache.Near). It
	// keeps these invariants:
	//
	//   - A reader shares only a load that began after its own call (sharedReads).
	//   - A fill that may have arrived is never repeated, because its lease is valid once (idempotent).
	//   - Update ends an intent only if it knows the outcome of the write. Otherwise the intent expires, and readers must
	//     raise the fence before they fill the key (Client.write).
	//   - The client never mixes two clusters, because an invalidation in one does not reach the other (adopt).
	//   - If the Fencer can tell, nothing is filled unless the fence is installed and the cluster caches this client's
	//     database (checkFence, checkDatabase).
	//
	// An outdated table costs time but not correctness: a node that does not own a shard names the owner, or forwards the
	// request. So requests read the table without a lock.
	//
	// There is no lock for the whole client; each group of fields below guards itself. checkingAddrs and adopting are never
	// held together, and each is taken before nodes.mu.

	o Options // with their defaults; never changed after New

	// The cluster, and the way to its nodes.
	nodes         nodes                       // the known nodes, with their pools
	table         atomic.Pointer[table]       // the owner of each shard; replaced as a whole
	gaveUp        atomic.Pointer[time.Time]   // when an update last stopped waiting for a takeover
	adopting      sync.Mutex                  // serializes adopt
	bound         atomic.Pointer[ClusterInfo] // the only cluster that the client accepts; nil until it is known, see adopt
	last          atomic.Pointer[ClusterInfo] // the cluster that a server named last; see likelyCluster
	checkingAddrs sync.Mutex                  // serializes checkAddrs
	refresher     refresher                   // reads the shard map again

	// Used by every request.
	closing atomic.Bool // Close was called, so no read may take a lease
	stats   counters
	wire    conn.Factory

	// Keeping the cache consistent with the database.
	fences    fences               // the fences that readers are raising
	pending   pendingInvalidations // keys that were written without the cache
	installed installation         // whether the fence is installed
	ownership ownership            // whether the cluster caches this client's database

	// Outages, and what the log has said about them.
	lost      atomic.Pointer[time.Time] // when the first request got no reply, if none has got one since; see awayFor
	denied    loglimit.Limiter          // see logDenied
	forwarded atomic.Bool               // the log says that a configured address forwards the requests

	// Readers that have missed.
	uncacheable uncacheableKeys
	reads       sharedReads // their loads
	parked      parkedConns // the connections on which they wait for other clients

	// What servers of earlier releases cannot do.
	wholeSeconds atomic.Bool // a time to live below a second; see fillError
	noExtension  sync.Map    // the connections to servers that cannot extend a lease, as *conn

	observers atomic.Pointer[observers] // nil if there are none
	hookHandle
	warnings *warning.Log
	near     hook.Near
	checker  atomic.Value
	followed sync.Map     // the kinds, as in keys, whose fills are only for keys that a follower covers
	resolver atomic.Value // a hook.KeyResolver, once the client has a typed cache
}

// New returns a client. It does not connect before the first request, so a program
// can start before its cache. An invalid option is an error that wraps ErrInvalid.
func New(o Options) (*Client, error) {
	warnings := &warning.Log{Own: o.Logger, Strict: o.Strict}
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := conn.Namespace(o.Namespace).Check(); err != nil {
		return nil, err
	}
	c := &Client{o: o, warnings: warnings, ownership: ownership{turn: make(chan struct{}, 1)}}
	c.refresher.wake = make(chan struct{}, 1)
	c.reads.c, c.hookHandle = c, hook.NewHandle(hooks{c})
	c.near.Free.Store(int64(o.NearBytes))
	c.wire.Init(conn.Config{
		Dial: o.Dial, DialTimeout: o.DialTimeout, StallTimeout: o.StallTimeout, MaxValue: o.MaxValue,
		Username: o.Username, Password: o.Password, Namespace: conn.Namespace(o.Namespace),
		NewError: func(addr string, sent bool, cause error) error {
			return &TransportError{Addr: addr, Sent: sent, Err: cause}
		},
	})
	c.nodes.init(o.StallTimeout, func(ctx context.Context, addr string) *node {
		out := &conn.Outage{Log: c.o.Logger, Addr: addr}
		shared := c.wire.NewPool(ctx, out, o.PoolSize, false, c.verify)
		return &node{
			detours: detours{pools: make(map[detour]*conn.Pool), create: func() *conn.Pool {
				return c.wire.NewPool(shared.Context(), out, o.PoolSize, false, c.verify) // so it ends with the node
			}},
			shared: shared,
			writes: c.wire.NewPool(ctx, out, o.PoolSize, false, c.verify),
			parked: c.wire.NewPool(ctx, out, o.WaitConns, true, c.verify),
		}
	})
	t := &table{replaced: make(chan struct{}), first: rand.IntN(1 << 16), namespace: conn.Namespace(o.Namespace)}
	for _, addr := range o.Addrs {
		t.nodes = append(t.nodes, c.nodes.at(addr, 0))
	}
	c.table.Store(t)
	return c, nil
}

// unlimited is for requests that only their context's deadline limits.
const unlimited = 24 * time.Hour

// limit returns how long one request with this context may take.
func (c *Client) limit(ctx context.Context) time.Duration {
	if _, ok := ctx.Deadline(); ok {
		return unlimited
	}
	return c.o.RequestTimeout
}

// Return flags of the requests.
var (
	flagsValue = []byte("vfO")
	flagsAll   = []byte("vfctO")
)

// Close gives back the leases of the loads under way, so that readers of other clients need not wait for them. That takes at
// most half a second. It then closes all connections and waits for the client's goroutines. Requests that are still under
// way, and later ones, fail with ErrClosed. It may be called more than once.
func (c *Client) Close() error {
	if !c.closing.Swap(true) {
		defer c.near.Generation.Add(1)
		c.giveLeasesBack()
	}
	c.nodes.close()
	c.reads.close()
	c.refresher.end.Wait() // only connections start it, and all are closed
	return nil
}

const (
	closeTimeout = 500 * time.Millisecond
	closePause   = 2 * time.Millisecond // for a reader to register the lease that it has just received
)

// giveLeasesBack also waits for the requests under way: a read may bring another lease, and the release of a cancelled load
// may still be in a queue.
func (c *Client) giveLeasesBack() {
	ctx, cancel := context.WithTimeout(c.nodes.ctx, closeTimeout)
	defer cancel()
	released := make(map[heldLease]bool)
	for {
		var releases []item
		for _, l := range c.reads.leases() {
			if !released[l] {
				released[l] = true
				releases = append(releases, item{req: releaseRequest(l.key, l.token)})
			}
		}
		if len(releases) == 0 && !c.nodes.busy() {
			return
		}
		c.doAll(ctx, readLane, releases, closeTimeout, nil) // after an error the leases expire
		if !sleep(ctx, closePause) {
			return
		}
	}
}

// heldLease names a lease of Get or GetMulti.
type heldLease struct {
	key   string
	token uint64
}

// leases returns the leases of the loads under way, and those that wait for a load.
func (s *sharedReads) leases() (list []heldLease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, k := range s.keys {
		if k.lease != nil {
			list = append(list, heldLease{key, k.lease.Token})
		}
		for _, l := range k.loads {
			if l.token != 0 {
				list = append(list, heldLease{key, l.token})
			}
		}
	}
	return list
}
