// Package testnode starts the server for the tests and examples of the client packages. The server runs in the test's process,
// listens on loopback and has a data directory, so a test can restart it.
//
// Tests that users may copy, such as those in docs/examples, use the public package clienttest instead.
package testnode

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard/single"
)

// patience is long enough for a busy machine.
const patience = time.Minute

// Options describe a node. It starts with 16 shards, a random cluster id, 64 MiB of memory and no log.
type Options struct {
	Cluster single.Options
	Server  server.Config // the node sets Listen and Keeper
}

// Node is a server that is a cluster by itself. Its methods are not safe for concurrent use.
type Node struct {
	Addr string // HOST:PORT, the same after a restart
	Dir  string // the data directory. If a test changes it, the node restarts as a new cluster

	o    Options
	stop func() error
}

// Start starts a node that stops when the test ends.
func Start(t testing.TB, change ...func(*Options)) *Node {
	t.Helper()
	n := newNode(filepath.Join(t.TempDir(), "data"), process.ReserveAddr(t), change...)
	require.NoError(t, n.start())
	t.Cleanup(func() { require.NoError(t, n.Stop()) })
	return n
}

// StartIn starts a node for an example, which has no testing.TB. The caller must stop the node, and then remove dir.
func StartIn(dir string) (*Node, error) {
	n := newNode(filepath.Join(dir, "data"), "127.0.0.1:0")
	if err := n.start(); err != nil {
		return nil, err
	}
	return n, nil
}

func newNode(dir, addr string, change ...func(*Options)) *Node {
	n := &Node{Addr: addr, Dir: dir, o: Options{
		Cluster: single.Options{Shards: 16},
		Server:  server.Config{Memory: 64 << 20, NoSuccessor: true, Logger: slog.New(slog.DiscardHandler)},
	}}
	for _, fn := range change {
		fn(&n.o)
	}
	return n
}

func (n *Node) start() error {
	keeper, err := single.Open(n.Dir, n.o.Cluster)
	if err != nil {
		return err
	}
	config := n.o.Server
	config.Listen, config.Keeper = n.Addr, keeper
	s, err := server.New(config)
	// Another process may use the port of a stopped server for a moment.
	for end := time.Now().Add(patience); errors.Is(err, syscall.EADDRINUSE) && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
		s, err = server.New(config)
	}
	if err != nil {
		return errors.Join(err, keeper.Close())
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	if addr := s.Addr().String(); addr != n.Addr { // only for port 0, so that goroutines may read Addr during a restart
		n.Addr = addr
	}
	n.stop = sync.OnceValue(func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		return errors.Join(s.Stop(ctx), <-served, keeper.Close())
	})
	return nil
}

// Stop stops the node cleanly. If it has already stopped, Stop returns the same result again.
func (n *Node) Stop() error { return n.stop() }

// Restart stops the node if it is running, and starts it again with the same address and options.
func (n *Node) Restart(t testing.TB) {
	t.Helper()
	require.NoError(t, n.Stop())
	require.NoError(t, n.start())
}

// Client returns a client of the node that is closed when the test ends. Its timeouts are a minute, unless change sets them.
func (n *Node) Client(t testing.TB, change ...func(*client.Options)) *client.Client {
	t.Helper()
	o := client.Options{Addr: n.Addr, DialTimeout: patience, RequestTimeout: patience, StallTimeout: patience}
	for _, fn := range change {
		fn(&o)
	}
	c, err := client.New(o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}
