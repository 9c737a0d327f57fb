package main

import (
	"crypto/tls"
	"os"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin"
)

// A port that other machines can reach needs TLS and a login, unless --insecure says that the network is trusted.

// port is a flag with its address.
type port struct{ flag, address string }

// ports returns those that the node opens.
func (c *Config) ports() []port {
	all := []port{{"--listen", c.Listen}, {"--admin", c.Admin}, {"--cluster", c.Cluster}, {"--health", c.Health}}
	return slices.DeleteFunc(all, func(p port) bool { return p.address == server.NoPort || p.flag == "--cluster" && c.Ephemeral })
}

func (c *Config) exposed(address string) bool {
	return !c.Insecure && address != server.NoPort && !isLoopback(address)
}

// exposedPorts names the exposed ports that give power over the cache.
func (c *Config) exposedPorts() (names []string) {
	for _, p := range c.ports() {
		if p.flag != "--health" && c.exposed(p.address) {
			names = append(names, p.flag+" "+p.address)
		}
	}
	return names
}

// exposureConflicts returns the ports that are not safe.
func (c *Config) exposureConflicts() (wrong mistakes) {
	switch open := strings.Join(c.exposedPorts(), " and "); {
	case open == "" || c.requiresTLS():
	case c.hasTLS():
		wrong.add("%s can be reached from other machines, and --tls-mode accept lets anybody connect without TLS: "+
			"keep --insecure until all nodes require TLS", open)
	default:
		wrong.add("%s can be reached from other machines, and nothing is encrypted: "+
			"use a loopback address, --tls-dir (docs/operate/tls.md), or --insecure if you trust the network", open)
	}
	if c.exposed(c.Health) && !c.requiresTLS() && !c.HealthPlaintext {
		wrong.add("--health %s can be reached from other machines without TLS: it shows no keys, so add --health-plaintext if they may read the metrics", c.Health)
	}
	return wrong
}

// adminOptions returns the settings of the admin port and the health port.
func (c *Config) adminOptions() admin.Options {
	o := admin.Options{Login: c.AdminLogin || c.exposed(c.Admin), Insecure: c.Insecure}
	if c.Admin != server.NoPort {
		o.Admin = admin.Port{Addr: c.Admin, TLS: c.Certs.Server(c.clientAuth()), Plaintext: !c.requiresTLS()}
	}
	if c.Health != server.NoPort {
		o.Health = admin.Port{Addr: c.Health, TLS: c.Certs.Server(tls.NoClientCert), Plaintext: !c.requiresTLS() || c.HealthPlaintext}
	}
	if c.Certs != nil {
		o.Certificates = c.Certs.Certificates
	}
	if !c.Ephemeral {
		o.DataDir = c.DataDir
	}
	return o
}

// warnReadableSecrets warns of secrets that every user of the machine can read.
func (c *Command) warnReadableSecrets() {
	cfg := &c.Config
	paths := []string{cfg.tlsFiles().Key, cfg.tlsFiles().AuthorityKey()}
	if cfg.isGiven("auth-file") { // not for -Y, where memcached prints nothing
		paths = append(paths, cfg.AuthFile)
	}
	switch token, _ := lookUp(cfg.sources, "join-token"); {
	case cfg.JoinToken == nil, strings.HasPrefix(token.where, variablePrefix):
	case token.where == "--join-token":
		c.log.Warn("all users of the machine can read --join-token in the list of processes; use " + variablePrefix + "JOIN_TOKEN")
	default:
		file, _ := lookUp(cfg.sources, "config")
		paths = append(paths, file.texts...)
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.Mode()&0o004 != 0 {
			c.log.Warn("a file with credentials is readable by all users; change that with chmod o-r", "file", path)
		}
	}
}
