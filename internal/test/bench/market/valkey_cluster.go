package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/test/process"
)

// valkeyCluster has primaries with equal shares of the slots. The others go on while one is down. In a durable stack each primary has a
// replica, and both sync each write. Its failover is the best case: the replica takes over without an election.
type valkeyCluster struct {
	s         *scope
	primaries []*valkey // the first one is the victim
	replicas  []*valkey // of each primary, or none
	lost      *valkey
}

func startValkeyCluster(s *scope, w *world, k stack) *valkeyCluster {
	c := &valkeyCluster{s: s}
	var meet []string
	start := func() *valkey {
		_, bus := s.split(process.ReserveAddr(s))
		settings := []string{
			"--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-require-full-coverage", "no", "--cluster-allow-reads-when-down", "yes",
			"--repl-diskless-sync-delay", "0",
		}
		if k.Durable {
			settings = append(settings, "--appendonly", "yes", "--appendfsync", "always")
		}
		v := startValkey(s, w, settings...)
		if meet == nil {
			host, port := s.split(v.addr)
			meet = []string{"CLUSTER", "MEET", host, port, bus}
		} else {
			c.order(v, meet...)
		}
		return v
	}
	const slots = 16384
	for i := range k.Nodes {
		primary := start()
		c.order(primary, "CLUSTER", "ADDSLOTSRANGE", fmt.Sprint(slots*i/k.Nodes), fmt.Sprint(slots*(i+1)/k.Nodes-1))
		c.primaries = append(c.primaries, primary)
		if k.Durable {
			replica := start()
			c.order(replica, "CLUSTER", "REPLICATE", c.order(primary, "CLUSTER", "MYID"))
			c.replicas = append(c.replicas, replica)
		}
	}
	c.awaitWhole()
	return c
}

// order repeats a command until it succeeds, because a server learns of the others only after a while.
func (c *valkeyCluster) order(to *valkey, command ...string) (reply string) {
	c.s.await(strings.Join(command, " ")+" succeeds", func() (err error) {
		reply, err = to.ask(command...)
		return err
	})
	return reply
}

func (c *valkeyCluster) all() []*valkey { return slices.Concat(c.primaries, c.replicas) }

func (c *valkeyCluster) addrs() (addrs []string) {
	for _, v := range c.all() {
		addrs = append(addrs, v.addr)
	}
	return addrs
}

func (c *valkeyCluster) pids() (pids []int) {
	for _, v := range c.all() {
		pids = append(pids, v.pids()...)
	}
	return pids
}

func (c *valkeyCluster) chooseVictim(bool) { c.lost = c.primaries[0] }
func (c *valkeyCluster) kill()             { c.lost.kill() }
func (c *valkeyCluster) restart()          { c.lost.restart() } // after a failover, the others make it a replica

func (c *valkeyCluster) failOver() {
	if c.replicas != nil {
		c.order(c.replicas[0], "CLUSTER", "FAILOVER", "TAKEOVER")
		c.primaries[0], c.replicas[0] = c.replicas[0], c.primaries[0]
	}
}

func (c *valkeyCluster) flush() {
	for _, v := range c.primaries {
		v.flush()
	}
}

func (c *valkeyCluster) awaitWhole() {
	for _, v := range c.all() {
		c.s.await("the Valkey Cluster is whole", func() error {
			info, err := v.ask("CLUSTER", "INFO")
			members, membersErr := v.ask("CLUSTER", "NODES")
			isWhole := strings.Contains(info, "cluster_state:ok") && strings.Contains(info, "cluster_slots_ok:16384")
			if !isWhole || strings.Count(members, "master") != len(c.primaries) || strings.Count(members, "slave") != len(c.replicas) {
				return errors.Join(err, membersErr, errors.New(info+members))
			}
			return nil
		})
		v.awaitWhole()
	}
}
