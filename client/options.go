package client

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/retain"
)

// Options configure a Client. The zero value connects to the server on this machine.
// The default of each option is in brackets.
type Options struct {
	// Addr is the server's address, HOST:PORT [127.0.0.1:11211]. In a cluster, the address
	// of any node will do: the client learns the others from it.
	Addr string
	// Addrs are addresses of more nodes of the same cluster, in case Addr cannot
	// be reached at the start [none]. They must not belong to separate servers. While the
	// addresses belong to several clusters the client uses none of them, and later it
	// rejects those that belong to a different cluster than the first, with ErrOtherCluster.
	Addrs []string
	// Namespace is a prefix that the client puts before every key and tag that it sends, so that several
	// applications with the same database can share a cluster [none]. It has at most 32 bytes, without spaces or control
	// characters. Programs without this option, such as leasectl, name keys with the prefix.
	Namespace string
	// MapEvery is how often a client in use reads the shard map again [30 s]. It also does so when a node names another
	// owner, or a connection fails. A negative value means never: a client with one address then does not look for more
	// nodes, and lets that node forward its requests. It also sends no statistics for the dashboard.
	MapEvery time.Duration

	// Username and Password authenticate every new connection to a server that has
	// users [none]. They are sent without encryption, unless Dial adds it.
	Username, Password string

	// PoolSize is the maximum number of connections to each node for reads, again for writes, and again for package store [4].
	// Small requests share the first one, and the others serve beside large values and slow replies. Each has 128 KiB of buffers.
	PoolSize int
	// WaitConns is the maximum number of connections to each node for requests that the
	// server parks [16]. They are opened when needed, one for each key that another client is
	// loading, and closed after an idle minute. For more keys, the client polls.
	WaitConns int

	// DialTimeout limits the time to open a connection [1 s]. If the lookup of a name takes more than half of it, the default Dial
	// and those of package clienttls use the name's last known addresses.
	DialTimeout time.Duration
	// Dial opens the connections [TCP]. Package clienttls has functions for TLS.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// RequestTimeout limits a request whose context has no deadline [1 s]. Get, GetMulti
	// and Update apply it to each of their requests, so that a cache that does not reply
	// leaves time to read the database.
	RequestTimeout time.Duration
	// StallTimeout is how long a connection may be silent while a reply is due [5 s]. Then
	// it is closed, and all requests on it fail.
	StallTimeout time.Duration
	// RetryFor limits how long requests that are safe to repeat (invalidations, the start
	// and the end of intents) are retried when the context has no deadline [10 s]. For Invalidate and Update,
	// it counts from the beginning of an outage; see WithRetryFor. It also limits the wait for room in a shard.
	RetryFor time.Duration
	// SettleTimeout limits how long Update tries to end the intents after the write [2 s].
	SettleTimeout time.Duration

	// MaxWait is how long Get waits for a value that another reader loads, before it reads
	// the database itself [5 s, at most 60 s; negative: it does not wait].
	MaxWait time.Duration
	// Lease is the requested length of a lease: how long other readers wait for a reader that
	// has died [0: the server's default, 10 s; at most 60 s]. While a load runs, the client
	// extends its lease, up to five minutes in all.
	Lease time.Duration
	// Intent is the requested length of a write intent [5 s, at most 60 s].
	Intent time.Duration
	// Attempts is how many times in all Update may run its write function if the fence rejects it, or if it
	// returns a Conflict [3].
	Attempts int

	// TTL is the TTL of values whose loader or FillOptions set none [10 min]. It limits how long readers get a stale value
	// after a write that bypasses the cache. More than 30 days counts as 30 days.
	// A cache from cache.New ignores it, and has the option cache.TTL.
	TTL time.Duration
	// NegativeTTL is how long the cache keeps "not found" [0: it does not].
	// A cache from cache.New ignores it, and has the option cache.MissingTTL.
	NegativeTTL time.Duration

	// MaxValue is the largest value accepted from the server, in bytes [64 MiB; at least
	// 1 MiB].
	MaxValue int
	// NearBytes limits the copies that caches with the option cache.Near keep in this process, together with the results that
	// sqlcache.Connector keeps there. Typed caches use up to a quarter as much again for values that they need not decode at each
	// hit [32 MiB; negative: none].
	NearBytes int

	// RequireCache makes Get and GetMulti fail when the cache cannot be reached, instead
	// of reading the database, which is always correct.
	RequireCache bool

	// Fencer raises the fence in the database, so that keys in doubt can be cached again
	// [none: such keys are read from the database until another client has fenced it].
	Fencer Fencer
	// IgnoreFailovers keeps the cached values when the database fails over or crashes. Set it in all programs of a cluster, and
	// only if the database cannot lose a commit, as with synchronous replication. Otherwise lost rows are served until they expire.
	IgnoreFailovers bool

	// Logger gets messages for the operator [warnings and errors go to slog.Default].
	Logger *slog.Logger

	// Strict makes a call fail with ErrStrict where it would only warn: see Stats.Warnings. Set it in tests. The
	// warnings that a correct program can cause, as during a deploy or behind a slow follower, stay warnings.
	Strict bool
}

// A Fencer keeps writers with old tokens out of the database. If it also has the method FenceMany of
// sqlfence.Fence, the client prefers that, unless the type embeds such a fence and replaces only Fence.
//
// A Fencer may also have the method History of sqlfence.Fence, by which the cache heals after a failover of the database. A
// wrapper should forward it, like those of FenceChecker and DatabaseIdentifier.
type Fencer interface {
	// Fence raises the fence of a shard of a cluster to at least token. It returns nil
	// only after the database has acknowledged the commit; an unknown outcome is an
	// error. Many goroutines call it, but one Client never calls it twice at the same
	// time for one shard.
	Fence(ctx context.Context, cluster string, shard uint32, token uint64) error
}

const (
	defaultMaxWait = 5 * time.Second

	maxLength = time.Minute         // of a lease, a wait and an intent in the protocol
	maxTTL    = 30 * 24 * time.Hour // the protocol reads larger numbers as a date
)

// withDefaults returns the options with their defaults and their own strings, or an error that names the
// invalid option.
func (o Options) withDefaults() (Options, error) {
	o.Addr = strings.Clone(o.Addr)
	o.Addrs = retain.Strings(o.Addrs)
	o.Namespace = strings.Clone(o.Namespace)
	o.Username = strings.Clone(o.Username)
	o.Password = strings.Clone(o.Password)
	if err := o.fillAddrs(); err != nil {
		return o, err
	}
	if err := conn.CheckLogin(o.Username, o.Password); err != nil {
		return o, err
	}
	setDefault(&o.PoolSize, 4)
	setDefault(&o.WaitConns, 16)
	setDefault(&o.Attempts, 3)
	setDefault(&o.MapEvery, 30*time.Second)
	setDefault(&o.MaxValue, 64<<20)
	setDefault(&o.NearBytes, 32<<20)
	setDefault(&o.DialTimeout, time.Second)
	setDefault(&o.RequestTimeout, time.Second)
	setDefault(&o.StallTimeout, 5*time.Second)
	setDefault(&o.RetryFor, 10*time.Second)
	setDefault(&o.SettleTimeout, 2*time.Second)
	setDefault(&o.MaxWait, defaultMaxWait)
	setDefault(&o.Intent, 5*time.Second)
	setDefault(&o.TTL, 10*time.Minute)
	for name, n := range map[string]int{
		"PoolSize": o.PoolSize, "WaitConns": o.WaitConns, "Attempts": o.Attempts, "MaxValue": o.MaxValue,
	} {
		if n < 0 {
			return o, fmt.Errorf("%w: %s is negative", ErrInvalid, name)
		}
	}
	for name, d := range map[string]time.Duration{
		"DialTimeout": o.DialTimeout, "RequestTimeout": o.RequestTimeout, "StallTimeout": o.StallTimeout,
		"RetryFor": o.RetryFor, "SettleTimeout": o.SettleTimeout, "Lease": o.Lease, "Intent": o.Intent,
		"TTL": o.TTL, "NegativeTTL": o.NegativeTTL,
	} {
		if d < 0 {
			return o, fmt.Errorf("%w: %s is negative", ErrInvalid, name)
		}
	}
	for name, d := range map[string]time.Duration{"Lease": o.Lease, "Intent": o.Intent, "MaxWait": o.MaxWait} {
		if d > maxLength {
			return o, fmt.Errorf("%w: %s is longer than %v", ErrInvalid, name, maxLength)
		}
	}
	o.MaxValue = max(o.MaxValue, 1<<20)
	if o.Logger == nil {
		o.Logger = slog.New(defaultHandler{})
	}
	return o, nil
}

func setDefault[T int | time.Duration](v *T, def T) {
	if *v == 0 {
		*v = def
	}
}
