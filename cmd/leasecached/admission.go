package main

import (
	"strings"
	"time"

	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/transport"
)

// What the value auto means where a limit applies.
const (
	autoAddressShare     = 4 // one address gets a quarter of the connections
	autoHandshakeTimeout = 5 * time.Second
)

// orAuto also accepts auto, for which admission chooses the value.
func orAuto(set setter) setter {
	return func(c *Config, s string) error {
		if strings.EqualFold(s, "auto") {
			return nil
		}
		return set(c, s)
	}
}

// isAuto reports whether a setting whose default is auto has that value.
func (c *Config) isAuto(name string) bool {
	g, given := lookUp(c.sources, name)
	return !given || strings.EqualFold(strings.TrimSpace(g.texts[0]), "auto")
}

// admission returns the TLS and the limits of the client port. On a trusted network auto sets no limit:
// all clients may come through one proxy there, or connect long before they log in.
func (c *Config) admission() transport.Admission {
	a := transport.Admission{
		TLS: c.Certs.Server(c.clientAuth()), Plaintext: !c.requiresTLS(),
		MaxPerAddress: c.MaxPerAddress, HandshakeTimeout: c.HandshakeTimeout, OverloadDelay: c.OverloadDelay,
	}
	if c.isAuto("max-connections-per-address") && !c.Insecure && c.Listen != server.NoPort && !isLoopback(c.Listen) {
		a.MaxPerAddress = max(1, c.MaxConnections/autoAddressShare)
	}
	if c.isAuto("handshake-timeout") && c.requiresTLS() {
		a.HandshakeTimeout = autoHandshakeTimeout
	}
	return a
}
