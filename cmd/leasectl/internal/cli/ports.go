package cli

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/server/admin/api"
)

// AddrUsage is the help of the flag --addr.
const AddrUsage = "client address of a node, HOST:PORT; default: ask --server"

// ClientOptionsAt returns the options for the flag --addr, or else for the port on which the node of --server listens. It takes the host
// from --server, because a node may listen on all of its addresses, and its certificate has that name.
func (o *Options) ClientOptionsAt(addr, listen string) (client.Options, error) {
	if addr != "" {
		return o.ClientOptions(addr)
	}
	host, port, err := net.SplitHostPort(listen)
	switch {
	case err != nil:
		return client.Options{}, fmt.Errorf("%s has no TCP port for clients: give another node with --addr", o.Server)
	case net.ParseIP(host).IsUnspecified() || Loopback(listen) == Loopback(o.Server):
		host, _, _ = net.SplitHostPort(o.Server)
	case Loopback(listen):
		return client.Options{}, fmt.Errorf("%s serves only clients on its own machine: run the command there, or give --addr", o.Server)
	}
	return o.ClientOptions(net.JoinHostPort(host, port))
}

// AdminPort says how to reach one node.
type AdminPort struct {
	Node string // its id; empty without a cluster
	// Server is empty if the port is private. By default it is on loopback, which works only for the node that was asked, or if all
	// nodes run on this machine.
	Server string
}

// AdminPorts lists the admin ports of all nodes with a session; the others own nothing.
func (o *Options) AdminPorts(ctx context.Context) ([]AdminPort, error) {
	var n api.Nodes
	if _, err := o.Request(ctx, http.MethodGet, api.PathNodes, nil, nil, &n); err != nil {
		var d api.Doubts
		if _, other := o.Request(ctx, http.MethodGet, api.PathDoubts, url.Values{"limit": {"1"}}, nil, &d); other == nil {
			return []AdminPort{{Server: o.Server}}, nil // a node without a cluster
		}
		return nil, err
	}
	var ports []AdminPort
	for _, m := range n.Nodes {
		switch {
		case m.Alive != nil && !*m.Alive: // nil: unknown without a leader
		case m.ID == n.Node:
			ports = append(ports, AdminPort{m.ID, o.Server})
		case m.Admin == noPort, Loopback(m.Admin) && !Loopback(m.Peers):
			ports = append(ports, AdminPort{Node: m.ID})
		default:
			ports = append(ports, AdminPort{m.ID, m.Admin})
		}
	}
	return ports, nil
}

// noPort is the address of a node with --admin none.
const noPort = "none"

// At returns the options for requests to a port, or an error if that is private.
func (o *Options) At(port AdminPort) (*Options, error) {
	if port.Server == "" {
		return nil, fmt.Errorf("%s has no admin port that can be reached from here: "+
			"also run this command on its machine, or start the node with another --admin", port.Node)
	}
	node := *o
	if port.Server != o.Server {
		node.Server = port.Server
		node.Member = port.Node
	}
	return &node, nil
}

// Loopback reports whether only its own machine reaches an address.
func Loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}
