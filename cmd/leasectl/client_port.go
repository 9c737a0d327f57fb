package main

import (
	"fmt"
	"net"

	"github.com/leasecache/leasecache/client"
)

const addrUsage = "client address of a node, HOST:PORT; default: ask --server"

// clientOptions returns the options for the flag --addr, or else for the port on which the node of --server listens. It takes the host
// from --server, because a node may listen on all of its addresses, and its certificate has that name.
func (o *options) clientOptions(addr, listen string) (client.Options, error) {
	if addr != "" {
		return o.ClientOptions(addr)
	}
	host, port, err := net.SplitHostPort(listen)
	switch {
	case err != nil:
		return client.Options{}, fmt.Errorf("%s has no TCP port for clients: give another node with --addr", o.Server)
	case net.ParseIP(host).IsUnspecified() || loopback(listen) == loopback(o.Server):
		host, _, _ = net.SplitHostPort(o.Server)
	case loopback(listen):
		return client.Options{}, fmt.Errorf("%s serves only clients on its own machine: run the command there, or give --addr", o.Server)
	}
	return o.ClientOptions(net.JoinHostPort(host, port))
}
