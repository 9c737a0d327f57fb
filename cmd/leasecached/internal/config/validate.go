package config

import (
	"net"
	"slices"

	"github.com/leasecache/leasecache/internal/bytesize"
	"github.com/leasecache/leasecache/server"
)

// MinItemsInMemory is how many values of the largest size must fit into --memory. With
// fewer, the store has no choice of what to evict.
const MinItemsInMemory = 16

// Validate checks combinations of settings; Read has checked each value by itself. The error is
// a UsageError with all mistakes.
func (c *Config) Validate() error {
	var wrong mistakes
	switch {
	case c.Ephemeral && c.IsGiven("data-dir"):
		wrong.add("%s and %s cannot be used together: an ephemeral node stores nothing on disk",
			c.Source("ephemeral"), c.Source("data-dir"))
	case c.Ephemeral && len(c.Join) > 0:
		wrong.add("%s and %s cannot be used together: a member of a cluster must store its votes on disk",
			c.Source("ephemeral"), c.Source("join"))
	case c.Ephemeral && c.BootstrapExpect > 0:
		wrong.add("%s and %s cannot be used together: a member of a cluster must store its votes on disk",
			c.Source("ephemeral"), c.Source("bootstrap-expect"))
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		wrong.add("%s needs --join with the cluster addresses of the nodes: without it this node cannot find them", c.Source("bootstrap-expect"))
	}
	switch {
	case c.VolatileIntents && !c.Ephemeral:
		wrong.add("%s has an effect only with --ephemeral: with a data directory intents are durable",
			c.Source("volatile-intents"))
	case c.VolatileIntents && c.ClusterID == "":
		wrong.add("%s needs --cluster-id: without a fixed id, writers cannot find their fence rows in the database",
			c.Source("volatile-intents"))
	}
	if c.Memory/MinItemsInMemory < int64(c.MaxItemSize) {
		wrong.add("--memory %s is too small for values of up to %s: use at least %d times as much, or a smaller --max-item-size",
			bytesize.Format(c.Memory), bytesize.Format(int64(c.MaxItemSize)), MinItemsInMemory)
	}
	if c.Listen == server.NoPort && c.UnixSocket == "" {
		wrong.add("--listen none needs --unix-socket, or no client could connect")
	}
	if !c.Ephemeral && c.Advertise == "" && IsWildcard(c.Cluster) {
		wrong.add("--cluster %s is not an address that other nodes can connect to: add --advertise HOST, or use a specific address", c.Cluster)
	}
	if a := c.Advertise; a != "" && len(c.Join) > 0 && (IsWildcard(a) || IsWildcard(net.JoinHostPort(a, "0"))) {
		wrong.add("%s %s is not an address that other nodes can connect to: use the address of this machine", c.Source("advertise"), a)
	}
	return slices.Concat(wrong, c.diskConflicts(), c.tlsConflicts(), c.portConflicts(), c.exposureConflicts()).err()
}

// portConflicts checks the addresses on which the node listens.
func (c *Config) portConflicts() (wrong mistakes) {
	ports := c.ports()
	for i, p := range ports {
		for _, other := range ports[:i] {
			if samePort(p.address, other.address) {
				wrong.add("%s %s and %s %s are the same port: use a different port for each", other.flag, other.address, p.flag, p.address)
			}
		}
	}
	return wrong
}
