package clienttest

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// network connects clients to the server, and has the faults. It is the server's listener.
//
// Its connections are pipes, not sockets: in a bubble of testing/synctest, time passes only while each goroutine waits
// for another one of the bubble.
type network struct {
	offered chan net.Conn   // to Accept
	open    context.Context // ends when the server stops listening
	stop    context.CancelFunc

	mu      sync.Mutex
	faults  Faults
	changed chan struct{} // closed when the faults change
	conns   map[*conn]struct{}
}

var _ net.Listener = (*network)(nil)

var (
	errAway = errors.New("the cache is unreachable")
	errLost = errors.New("the reply was lost")
)

func newNetwork() *network {
	n := &network{offered: make(chan net.Conn), changed: make(chan struct{}), conns: make(map[*conn]struct{})}
	n.open, n.stop = context.WithCancel(context.Background())
	return n
}

// Accept is part of net.Listener.
func (n *network) Accept() (net.Conn, error) {
	select {
	case nc := <-n.offered:
		return nc, nil
	case <-n.open.Done():
		return nil, net.ErrClosed
	}
}

// Close is part of net.Listener.
func (n *network) Close() error {
	n.stop()
	return nil
}

// Addr is part of net.Listener.
func (n *network) Addr() net.Addr { return &net.UnixAddr{Name: "clienttest", Net: "pipe"} }

// dial is the Dial of the clients' options.
func (n *network) dial(ctx context.Context, _ string) (net.Conn, error) {
	clients, servers := net.Pipe()
	if err := n.connect(ctx, servers); err != nil {
		return nil, err
	}
	return clients, nil
}

// acceptFrom connects the clients of another listener until that is closed.
func (n *network) acceptFrom(ln net.Listener) {
	for {
		nc, err := ln.Accept()
		if err != nil {
			return
		}
		_ = n.connect(n.open, nc) // the client finds it closed
	}
}

// connect gives the server its end of a new connection, which has the faults, or closes it.
func (n *network) connect(ctx context.Context, nc net.Conn) error {
	c := &conn{Conn: nc, network: n, received: bufio.NewReaderSize(nc, socketBuffer)}
	n.mu.Lock()
	away := n.faults.Away
	if !away {
		n.conns[c] = struct{}{}
	}
	n.mu.Unlock()
	if away {
		_ = nc.Close()
		return errAway
	}
	return n.offer(ctx, c)
}

// offer gives the server its end of a new connection, or closes it.
func (n *network) offer(ctx context.Context, nc net.Conn) error {
	var err error
	select {
	case n.offered <- nc:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-n.open.Done():
		err = net.ErrClosed
	}
	_ = nc.Close()
	return err
}

// set replaces the faults. The channel is closed when they change again.
func (n *network) set(f Faults) (changed <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults = f
	close(n.changed)
	n.changed = make(chan struct{})
	if f.Away {
		for c := range n.conns {
			_ = c.Conn.Close()
		}
		clear(n.conns)
	}
	return n.changed
}

// socketBuffer makes up for the buffer that a pipe lacks. A client writes up to 8 KiB of requests before it reads the first reply.
const socketBuffer = 16 << 10

// conn is the server's end of a connection.
type conn struct {
	net.Conn
	received *bufio.Reader
	network  *network
	asked    time.Time // when the last request arrived; guarded by network.mu
}

func (c *conn) Read(b []byte) (int, error) {
	read, err := c.received.Read(b)
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.asked = time.Now()
	return read, err
}

func (c *conn) Write(b []byte) (int, error) {
	if !c.delay() {
		_ = c.Close()
		return 0, errLost
	}
	return c.Conn.Write(b)
}

// delay returns when the reply may be sent, or false if it is lost.
func (c *conn) delay() bool {
	n := c.network
	for {
		n.mu.Lock()
		f, changed, left := n.faults, n.changed, time.Until(c.asked.Add(n.faults.Delay))
		n.mu.Unlock()
		if f.LoseReplies || left <= 0 {
			return !f.LoseReplies
		}
		select {
		case <-time.After(left):
		case <-changed:
		}
	}
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	delete(c.network.conns, c)
	c.network.mu.Unlock()
	return c.Conn.Close()
}
