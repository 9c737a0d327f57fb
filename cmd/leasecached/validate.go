package main

import (
	"fmt"
	"net"
	"slices"

	"github.com/leasecache/leasecache/internal/bytesize"
	"github.com/leasecache/leasecache/server"
)

// minItemsInMemory values of the largest size must fit. With fewer, the store has no
// choice of what to evict.
const minItemsInMemory = 16

// Validate checks the settings together; the setters have checked each by itself. The
// error is a usage error with all mistakes. With --check-config Validate also prints the
// settings, and returns errPrinted if a start would accept them.
func (c *Command) Validate() error {
	err := c.Config.conflicts().err()
	if !c.Config.CheckConfig {
		c.logOverridden()
		return err
	}
	fmt.Fprint(c.stdout, c.Config.settingsInForce())
	for _, name := range c.unknownVars {
		fmt.Fprintf(c.stdout, "# unknown environment variable: %s\n", name)
	}
	if err == nil {
		c.printWarnings()
		err = c.checkStart()
	}
	if err == nil {
		err = errPrinted
	}
	return err
}

// conflicts returns the mistakes in combinations of settings.
func (c *Config) conflicts() (wrong mistakes) {
	switch {
	case c.Ephemeral && c.isGiven("data-dir"):
		wrong.add("%s and %s exclude each other: the first stores nothing on disk, the second names a directory",
			c.source("ephemeral"), c.source("data-dir"))
	case c.Ephemeral && len(c.Join) > 0:
		wrong.add("%s and %s exclude each other: a member of a cluster must store its votes on disk",
			c.source("ephemeral"), c.source("join"))
	case c.Ephemeral && c.BootstrapExpect > 0:
		wrong.add("%s and %s exclude each other: a member of a cluster must store its votes on disk",
			c.source("ephemeral"), c.source("bootstrap-expect"))
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		wrong.add("%s needs --join with the cluster addresses of the nodes: without it this node finds no other", c.source("bootstrap-expect"))
	}
	switch {
	case c.VolatileIntents && !c.Ephemeral:
		wrong.add("%s has an effect only with --ephemeral: with a data directory intents are durable",
			c.source("volatile-intents"))
	case c.VolatileIntents && c.ClusterID == "":
		wrong.add("%s needs --cluster-id: without a fixed id the fence rows in the database match no writer",
			c.source("volatile-intents"))
	}
	if c.Memory/minItemsInMemory < int64(c.MaxItemSize) {
		wrong.add("--memory %s is too small for values of up to %s: use at least %d times as much, or a smaller --max-item-size",
			bytesize.Format(c.Memory), bytesize.Format(int64(c.MaxItemSize)), minItemsInMemory)
	}
	if c.Listen == server.NoPort && c.UnixSocket == "" {
		wrong.add("with --listen none clients need --unix-socket")
	}
	if !c.Ephemeral && c.Advertise == "" && isWildcard(c.Cluster) {
		wrong.add("--cluster %s is not an address that other nodes can connect to: add --advertise HOST, or use a specific address", c.Cluster)
	}
	if a := c.Advertise; a != "" && len(c.Join) > 0 && (isWildcard(a) || isWildcard(net.JoinHostPort(a, "0"))) {
		wrong.add("%s %s is not an address that other nodes can connect to: use the address of this machine", c.source("advertise"), a)
	}
	return slices.Concat(wrong, c.diskConflicts(), c.tlsConflicts(), c.portConflicts(), c.exposureConflicts())
}

// portConflicts checks the addresses on which the node listens.
func (c *Config) portConflicts() (wrong mistakes) {
	ports := c.ports()
	for i, p := range ports {
		for _, other := range ports[:i] {
			if samePort(p.address, other.address) {
				wrong.add("%s %s and %s %s are the same port: give each its own", other.flag, other.address, p.flag, p.address)
			}
		}
	}
	return wrong
}

// samePort reports whether a process cannot listen on both addresses.
func samePort(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB || portA == "0" {
		return false
	}
	return hostA == hostB || isWildcard(a) || isWildcard(b) || hostA == "localhost" && isLoopback(b) || hostB == "localhost" && isLoopback(a)
}
