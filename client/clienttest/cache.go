package clienttest

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard/single"
)

// New returns a client of a new cache. If a fence is given, New installs it and sets it as the client's Fencer.
func New(t testing.TB, fence ...client.Fencer) *client.Client {
	t.Helper()
	var o client.Options
	for _, o.Fencer = range fence {
	}
	return Start(t).Client(o)
}

// Cache is a server for one test. Loaders and write functions may call its methods, too.
type Cache struct {
	t       testing.TB
	id      string // of the cluster
	server  *server.Server
	network *network

	mu      sync.Mutex
	clients []*client.Client
	addr    string // see Addr
}

type installer interface {
	Install(ctx context.Context, cluster string, shards uint32) error
}

const (
	// memory holds 50 MiB of values. It is only taken as they come.
	memory = 64 << 20
	// Installing a fence makes a row for each shard.
	shards = 16
)

// Start returns a new cache without clients.
func Start(t testing.TB) *Cache {
	t.Helper()
	// A new id for each cache, so that tests can share a database, with its fence rows. Package sqlfence knows the
	// prefix, and lets such a cluster fill although others are not retired.
	id := reserved.TestCluster + rand.Text()
	keeper, err := single.Ephemeral(single.Options{Shards: shards, ClusterID: id}, true)
	if err != nil {
		t.Fatalf("clienttest: %v", err)
	}
	c := &Cache{t: t, id: id, network: newNetwork()}
	c.server, err = server.New(server.Config{
		Listener: c.network, Memory: memory, Keeper: keeper, NoSuccessor: true, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatalf("clienttest: %v", errors.Join(err, keeper.Close()))
	}
	served := make(chan error, 1)
	go func() { served <- c.server.Serve() }()
	t.Cleanup(func() {
		c.network.set(Faults{})
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := errors.Join(c.server.Stop(ctx), <-served, keeper.Close()); err != nil {
			t.Errorf("clienttest: stop the cache: %v", err)
		}
	})
	return c
}

// Client returns a new client. It replaces the addresses and Dial in o with those of the cache. If o.Fencer has a method
// Install, as the fences of sqlfence do, Client installs the fence's rows for this cache.
func (c *Cache) Client(o client.Options) *client.Client {
	c.t.Helper()
	o.Addr, o.Addrs, o.Dial = "clienttest:11211", nil, c.network.dial
	made, err := client.New(o)
	if err != nil {
		c.t.Fatalf("clienttest: %v", err)
	}
	c.t.Cleanup(func() { _ = made.Close() }) // never fails
	if fence, ok := o.Fencer.(installer); ok {
		if err := fence.Install(context.Background(), c.id, shards); err != nil {
			c.t.Fatalf("clienttest: %v", err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients = append(c.clients, made)
	return made
}

// Addr returns a TCP address of the cache, for a program that makes its client itself. The faults apply there, too. In a
// bubble of testing/synctest, time stands still from then on.
func (c *Cache) Addr() string {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.addr != "" {
		return c.addr
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatalf("clienttest: %v", err)
	}
	var accepting sync.WaitGroup
	accepting.Go(func() { c.network.acceptFrom(ln) })
	c.t.Cleanup(func() {
		_ = ln.Close() // an error has no effect any more
		accepting.Wait()
	})
	c.addr = ln.Addr().String()
	return c.addr
}

// Advance moves the clock of the cache ahead, never back. When it returns, the values, leases and intents that were due
// have expired. Clients do not notice that: like a process that was paused, they continue with an expired lease
// or intent.
func (c *Cache) Advance(by time.Duration) { c.server.AdvanceClock(by) }

// Flush drops all values and ends all leases. To a program, this is also what it looks like when the cache has restarted, or
// was full.
func (c *Cache) Flush() {
	c.t.Helper()
	mine, servers := net.Pipe()
	defer mine.Close()
	err := c.network.offer(context.Background(), servers)
	if err == nil {
		_, err = io.WriteString(mine, "flush_all\r\n")
	}
	reply := ""
	if err == nil {
		reply, err = bufio.NewReader(mine).ReadString('\n')
	}
	if err != nil || reply != "OK\r\n" {
		c.t.Errorf("clienttest: flush the cache: reply %q, error %v", reply, err)
	}
}
