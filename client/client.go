package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/protocol"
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
	// A call passes through four layers. doc.go lists the files of each.
	//
	//   1. Get and Update follow the protocol of leases and intents, and call the program's loader or write function.
	//   2. Routing (do, doAll) finds the owner of the key in table. It follows moved shards, and retries at other nodes.
	//   3. Each node has a pool of connections for each lane: reads, writes, and reads that the server parks.
	//   4. A conn pipelines the calls of many goroutines, and matches each reply with its request.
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
	adopting      sync.Mutex                  // serializes adopt
	bound         atomic.Pointer[ClusterInfo] // the only cluster that the client accepts; nil until it is known, see adopt
	last          atomic.Pointer[ClusterInfo] // the cluster that a server named last; see likelyCluster
	checkingAddrs sync.Mutex                  // serializes checkAddrs
	refresher     refresher                   // reads the shard map again

	// Used by every request.
	closing atomic.Bool // Close was called, so no read may take a lease
	stats   counters
	opaques atomic.Uint64 // numbers the requests
	calls   *sync.Pool    // see newCallPool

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
	warnings  *warning.Log
	near      hook.Near
	followed  sync.Map     // the kinds, as in keys, whose fills are only for keys that a follower covers
	speller   atomic.Value // a hook.Speller, once the client has a typed cache
}

// New returns a client. It does not connect before the first request, so a program
// can start before its cache. An invalid option is an error that wraps ErrInvalid.
func New(o Options) (*Client, error) {
	warnings := &warning.Log{Own: o.Logger, Strict: o.Strict}
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := namespace(o.Namespace).check(); err != nil {
		return nil, err
	}
	c := &Client{o: o, warnings: warnings, ownership: ownership{turn: make(chan struct{}, 1)}}
	c.refresher.wake = make(chan struct{}, 1)
	c.reads.c = c
	c.near.Free.Store(int64(o.NearBytes))
	c.calls = newCallPool()
	c.nodes.init(o.StallTimeout, func(ctx context.Context, addr string) *node {
		out := &outage{log: c.o.Logger, addr: addr}
		n := &node{
			shared: newPool(ctx, &c.o, &c.stats, out, o.PoolSize, false),
			writes: newPool(ctx, &c.o, &c.stats, out, o.PoolSize, false),
			parked: newPool(ctx, &c.o, &c.stats, out, o.WaitConns, true),
		}
		n.shared.verify, n.writes.verify, n.parked.verify = c.verify, c.verify, c.verify
		return n
	})
	t := &table{first: rand.IntN(1 << 16), namespace: namespace(o.Namespace)}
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
	flagsNone  = []byte("O")
	flagsValue = []byte("vfO")
	flagsAll   = []byte("vfctO")
)

// retry sends requests that are safe to repeat, all at once, until accept takes the
// reply to each of them, or an error is final. It returns the last error of each
// request. ctx must have a deadline.
func (c *Client) retry(ctx context.Context, reqs []*protocol.Request, accept func(on *conn, i int, rep *reply) error) []error {
	return c.retryWhile(ctx, always, reqs, accept)
}

func always() bool { return true }

// retryWhile is retry that also ends if more returns false after a round.
func (c *Client) retryWhile(ctx context.Context, more func() bool, reqs []*protocol.Request, accept func(on *conn, i int, rep *reply) error) []error {
	errs := make([]error, len(reqs))
	open := make([]int, len(reqs))
	for i := range open {
		open[i] = i
	}
	for pause := minBackoff; ; pause = min(2*pause, time.Second) {
		c.round(ctx, reqs, open, errs, accept)
		failed := open[:0]
		for _, i := range open {
			if errs[i] != nil && retryable(errs[i]) {
				failed = append(failed, i)
			}
		}
		open = failed
		if len(open) == 0 || !more() || !sleep(ctx, jitter(pause)) {
			return errs
		}
	}
}

// round sends the open requests once, all at once.
func (c *Client) round(ctx context.Context, reqs []*protocol.Request, open []int, errs []error, accept func(*conn, int, *reply) error) {
	items := make([]item, len(open))
	for n, i := range open {
		items[n].req = reqs[i]
	}
	c.doAll(ctx, writeLane, items, c.o.RequestTimeout, nil)
	for n, i := range open {
		it := &items[n]
		err := it.err
		if err == nil {
			err = accept(it.on, i, &it.rep)
		}
		if err != nil {
			err = keepCause(err, errs[i])
		}
		errs[i] = err
	}
}

// keepCause keeps the previous error if the new one only reports that a context ended.
func keepCause(err, before error) error {
	if before != nil && isContextEnd(err) && !isContextEnd(before) {
		return fmt.Errorf("%w; before that: %w", err, before)
	}
	return err
}

// retryable reports whether a request that is safe to repeat should be sent again.
func retryable(err error) bool {
	var se *ServerError
	var te *TransportError
	switch {
	case errors.As(err, &te):
		return !errors.Is(err, ErrClosed) && !isContextEnd(err)
	case errors.As(err, &se):
		return true
	}
	return false
}

// sleep waits for d. It returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// retryContext limits the retries of a caller without a deadline to Options.RetryFor.
func (c *Client) retryContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.o.RetryFor)
}
