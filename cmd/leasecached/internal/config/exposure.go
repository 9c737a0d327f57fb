package config

import (
	"slices"
	"strings"

	"github.com/leasecache/leasecache/server"
)

// A port that other machines can reach needs TLS and a login, unless --insecure says that the network is trusted.

// port is a flag with its address.
type port struct{ flag, address string }

// ports returns the ports that the node opens.
func (c *Config) ports() []port {
	all := []port{{"--listen", c.Listen}, {"--admin", c.Admin}, {"--cluster", c.Cluster}, {"--health", c.Health}}
	return slices.DeleteFunc(all, func(p port) bool { return p.address == server.NoPort || p.flag == "--cluster" && c.Ephemeral })
}

// IsExposed reports whether a port with this address needs TLS and a login.
func (c *Config) IsExposed(address string) bool {
	return !c.Insecure && address != server.NoPort && !IsLoopback(address)
}

// ExposedPorts returns the flag and address of each exposed port, except the read-only health port.
func (c *Config) ExposedPorts() (names []string) {
	for _, p := range c.ports() {
		if p.flag != "--health" && c.IsExposed(p.address) {
			names = append(names, p.flag+" "+p.address)
		}
	}
	return names
}

// exposureConflicts returns the ports that are not safe.
func (c *Config) exposureConflicts() (wrong mistakes) {
	switch open := strings.Join(c.ExposedPorts(), " and "); {
	case open == "" || c.RequiresTLS():
	case c.HasTLS():
		wrong.add("%s can be reached from other machines, and --tls-mode accept lets anybody connect without TLS: "+
			"keep --insecure until all nodes require TLS", open)
	default:
		wrong.add("%s can be reached from other machines, and nothing is encrypted: "+
			"use a loopback address, --tls-dir (docs/operate/tls.md), or --insecure if you trust the network", open)
	}
	if c.IsExposed(c.Health) && !c.RequiresTLS() && !c.HealthPlaintext {
		wrong.add("--health %s can be reached from other machines without TLS: add --health-plaintext if they may read the metrics, which contain no keys", c.Health)
	}
	return wrong
}
