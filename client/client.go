package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/plain"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/turns"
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
	// This package follows the protocol of leases and intents, and calls the program's loaders and write functions. DESIGN.md shows
	// the layers below it.
	//
	// The client keeps no values beyond the calls that want them, except while a node vouches for them (cache.Near, local.Memory). It
	// keeps these invariants:
	//
	//   - A reader shares only a load that began after its own call (sharedReads).
	//   - A fill that may have arrived is never repeated, because its lease is valid once.
	//   - Update ends an intent only if it knows the outcome of the write. Otherwise the intent expires, and readers must
	//     raise the fence before they fill the key (Client.write).
	//   - If the Fencer can tell, nothing is filled unless the fence is installed and the cluster caches this client's
	//     database (package fencing).
	//
	// There is no lock for the whole client; each group of fields below guards itself.

	o Options // with their defaults; never changed after New

	// Used by every request.
	router    *routing.Router
	lateLease routing.LateReply // releaseLateLease, so that no request allocates the method value
	closing   atomic.Bool       // Close was called, so no read may take a lease
	stats     counters

	wantsCopies, hasStores atomic.Bool // which connections Ready opens

	// Keeping the cache consistent with the database.
	fences  *fencing.Fences
	pending pendingInvalidations // keys that were written without the cache, or not invalidated
	writers turns.Queues         // the updates of each key

	gaveUp atomic.Pointer[time.Time] // when an update last stopped waiting for a takeover
	denied loglimit.Limiter          // see logDenied

	// Readers that have missed.
	uncacheable uncacheableKeys
	reads       sharedReads // their loads
	parked      parkedConns // the connections on which they wait for other clients

	// What servers of earlier releases cannot do.
	wholeSeconds atomic.Bool // a time to live below a second; see fillError
	noExtension  sync.Map    // the connections to servers that cannot extend a lease, as *conn

	observers atomic.Pointer[observers] // nil if there are none
	hookHandle
	plain    plain.Transport
	warnings *warning.Log
	checker  *deps.Checker
	policy   admission.Policy
	memory   *local.Memory
	shared   sync.Map     // see hook.Client.Share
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
	c := &Client{o: o, warnings: warnings}
	c.writers.Places = writersPerKey
	c.reads.c, c.hookHandle = c, hook.NewHandle(hooks{c})
	c.router, c.lateLease = routing.New(c.routingConfig()), c.releaseLateLease
	c.fences = fencing.New(c.fencingConfig())
	c.plain.Config = c.plainConfig()
	c.checker = deps.NewChecker(deps.Config{
		Router: c.router, Addrs: o.Addrs, Namespace: o.Namespace, RequestTimeout: o.RequestTimeout,
		Warnings: warnings, LateLease: c.lateLease, EndDoubt: c.fences.EndDoubt,
	})
	c.memory = local.New(local.Config{
		Checker: c.checker, Bytes: o.NearBytes, RequestTimeout: o.RequestTimeout, Admit: c.fences.AdmitCopy,
	})
	c.stats.payback.Changed = c.reportPaybackSoon
	c.policy.SeldomHits = func(kind, reason string) {
		_ = warnings.Warn(warning.SeldomHits, kind, errors.New(reason)) // the program is correct, so even a strict client goes on
	}
	return c, nil
}

func (c *Client) routingConfig() routing.Config {
	o := &c.o
	return routing.Config{
		Config: conn.Config{
			Dial: o.Dial, DialTimeout: o.DialTimeout, StallTimeout: o.StallTimeout, MaxValue: o.MaxValue,
			Username: o.Username, Password: o.Password, Namespace: conn.Namespace(o.Namespace),
			NewError: func(addr string, sent bool, cause error) error {
				return &TransportError{Addr: addr, Sent: sent, Err: cause}
			},
		},
		Addrs: o.Addrs, PoolSize: o.PoolSize, WaitConns: o.WaitConns, RequireCache: o.RequireCache, Logger: o.Logger,
		RequestTimeout: o.RequestTimeout, RetryFor: o.RetryFor, MapEvery: o.MapEvery,
		Unanswered: transportOutcome, ReplyError: replyError, Admit: c.admit,
		Regularly:     func(ctx context.Context) { c.fences.CheckDatabaseAgain(ctx) },
		OwnersChanged: func() { c.gaveUp.Store(nil) },
	}
}

// admit is routing.Config.Admit.
func (c *Client) admit(ctx context.Context, on *conn.Conn, r *protocol.Request, due time.Time) error {
	switch {
	case r.Verb == protocol.VerbMS:
		return c.plain.AdmitSize(ctx, on, len(r.Body))
	case r.Verb != protocol.VerbLG, r.Peek && !r.Echo.Wants('v') && !r.Echo.Wants('i'):
		return nil
	case c.closing.Load():
		return &TransportError{Addr: on.Addr, Err: ErrClosed}
	}
	return c.fences.AdmitRead(ctx, on, r, due)
}

// limit returns how long one request with this context may take.
func (c *Client) limit(ctx context.Context) time.Duration {
	if _, ok := ctx.Deadline(); ok {
		return routing.Unlimited
	}
	return c.o.RequestTimeout
}

// Return flags of the requests.
var (
	flagsValue = []byte("vfO")
	flagsAll   = []byte("vfctO")
)

// Close waits for the locks of package store to be released, and gives back the leases of the loads under way, so that other
// clients need not wait for them. Each takes at most half a second. It then closes all connections and waits for the client's
// goroutines. Requests that are still under way, and later ones, fail with ErrClosed. It may be called more than once.
func (c *Client) Close() error {
	c.plain.Locks.Close(closeTimeout)
	c.router.Close(func() {
		if !c.closing.Swap(true) {
			c.giveLeasesBack()
		}
	})
	c.reads.close()
	return nil
}

const (
	closeTimeout = 500 * time.Millisecond
	closePause   = 2 * time.Millisecond // for a reader to register the lease that it has just received
)

// giveLeasesBack also waits for the requests under way: a read may bring another lease, and the release of a cancelled load
// may still be in a queue.
func (c *Client) giveLeasesBack() {
	ctx, cancel := context.WithTimeout(c.router.Context(), closeTimeout)
	defer cancel()
	released := make(map[heldLease]bool)
	for {
		var releases []routing.Item
		for _, l := range c.reads.leases() {
			if !released[l] {
				released[l] = true
				releases = append(releases, routing.Item{Request: routing.LeaseRelease(l.key, l.token)})
			}
		}
		if len(releases) == 0 && !c.router.Busy() {
			return
		}
		c.router.DoAll(ctx, routing.ReadLane, releases, closeTimeout, nil) // after an error the leases expire
		if !routing.Sleep(ctx, closePause) {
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
