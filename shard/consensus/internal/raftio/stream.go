package raftio

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/peer"
)

// stream connects raft to other nodes, by the raft streams of the cluster port.
//
// Raft's addresses are "id@host:port". Raft itself does not check which node replies:
//
//	1 The hosts of n2 and n3 swap addresses in a restart. 2 The leader n1 sends an entry to n2's
//	  address; n3 stores and acknowledges it. 3 It sends the same to n3's address: n2 is down. 4
//	  The leader counts an acknowledgement of n2. With three nodes that does no harm; with five,
//	  one node acknowledges for two, and a minority commits.
//
// So the id is part of the address, and must match that of the node that replies.
type stream struct {
	net.Listener
	self raft.ServerAddress
	cfg  peer.Config
	// found returns the address at which a node was found, if raft has another one; may be nil.
	found func(node string) (hostport string, ok bool)

	// mu guards the accepted connections, which raft's transport does not close.
	mu     sync.Mutex
	conns  map[*accepted]struct{}
	closed bool
}

type accepted struct {
	net.Conn
	s *stream
}

// Accept returns another node's stream. Close closes it.
func (s *stream) Accept() (net.Conn, error) {
	nc, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &accepted{nc, s}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = nc.Close()
		return nil, net.ErrClosed
	}
	s.conns[c] = struct{}{}
	return c, nil
}

func (c *accepted) Close() error {
	c.s.mu.Lock()
	delete(c.s.conns, c)
	c.s.mu.Unlock()
	return c.Conn.Close()
}

// Close closes the listener and the accepted connections.
func (s *stream) Close() error {
	s.mu.Lock()
	s.closed = true
	for c := range s.conns {
		_ = c.Conn.Close()
	}
	clear(s.conns)
	s.mu.Unlock()
	return s.Listener.Close()
}

// Address returns raft's address of a node, "id@host:port". It is stored in the log and in snapshots.
func Address(node, hostport string) raft.ServerAddress {
	return raft.ServerAddress(node + "@" + hostport)
}

// SplitAddress is the inverse of Address. It returns false for another form of address.
func SplitAddress(a raft.ServerAddress) (node, hostport string, ok bool) {
	return strings.Cut(string(a), "@")
}

// Addr is the address that raft sends to other nodes.
func (s *stream) Addr() net.Addr { return named(s.self) }

// Dial opens a raft stream to a node at an address.
func (s *stream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	node, hostport, ok := SplitAddress(to)
	if !ok {
		return nil, fmt.Errorf("%q is not an id and an address", to)
	}
	if s.found != nil {
		if at, ok := s.found(node); ok {
			hostport = at
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return peer.DialRaft(ctx, s.cfg, hostport, node)
}

type named raft.ServerAddress

func (named) Network() string  { return "raft" }
func (n named) String() string { return string(n) }
