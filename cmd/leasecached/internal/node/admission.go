package node

import (
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/transport"
)

// The limits that the value auto selects, unless it selects no limit.
const (
	autoAddressShare     = 4 // one address gets a quarter of the connections
	autoHandshakeTimeout = 5 * time.Second
)

// admission returns the TLS and the limits of the client port. On a trusted network auto sets no limit:
// all clients may come through one proxy there, or connect long before they log in.
func admission(c *config.Config, store *certs.Store) transport.Admission {
	a := transport.Admission{
		TLS: store.Server(clientAuth(c)), Plaintext: !c.RequiresTLS(),
		MaxPerAddress: c.MaxPerAddress, HandshakeTimeout: c.HandshakeTimeout, OverloadDelay: c.OverloadDelay,
	}
	if c.IsAuto("max-connections-per-address") && !c.Insecure && c.Listen != server.NoPort && !config.IsLoopback(c.Listen) {
		a.MaxPerAddress = max(1, c.MaxConnections/autoAddressShare)
	}
	if c.IsAuto("handshake-timeout") && c.RequiresTLS() {
		a.HandshakeTimeout = autoHandshakeTimeout
	}
	return a
}
