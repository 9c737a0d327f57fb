package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/process"
)

// stack is one way to build the marketplace.
type stack struct {
	Name           string
	Nodes          int // 0 for Valkey
	LoadsOnReplica bool
	Number         int // its place in stacks
}

// stacks begins with the rival, with which all are compared.
var stacks = []stack{
	{Name: "rueidis, primary"},
	{Name: "rueidis, replica", LoadsOnReplica: true},
	{Name: "Leasecache", Nodes: 3, LoadsOnReplica: true},
	{Name: "Leasecache, one node", Nodes: 1, LoadsOnReplica: true},
}

// fenceOptions gives each cluster a fence table of its own.
func (k stack) fenceOptions() sqlfence.Options {
	return sqlfence.Options{Schema: fmt.Sprint("fence", k.Number)}
}

// servers are those of a stack's cache.
type servers interface {
	addrs() []string
	pids() []int // the first one is the victim of kill
	chooseVictim(leader bool)
	kill()
	restart() // does not wait
	awaitWhole()
}

type nodes struct {
	*process.Cluster
	s      *scope
	victim int
}

// startNodes also installs the fence.
func startNodes(s *scope, w *world, k stack) *nodes {
	o := process.Options{Program: w.leasecached, Flags: []string{"--memory", "1GiB"}}
	n := &nodes{Cluster: process.StartCluster(s, slices.Repeat([]process.Options{o}, k.Nodes)...), s: s}
	n.awaitWhole()
	c, err := client.New(client.Options{Addrs: n.addrs()})
	s.must(err)
	defer c.Close()
	cluster, err := c.Cluster(s.ctx)
	s.must(err)
	w.primary.exec(s, "CREATE SCHEMA "+k.fenceOptions().Schema)
	s.must(sqlfence.Postgres(w.primary.DB, k.fenceOptions()).Install(s.ctx, cluster.ID, cluster.Shards))
	return n
}

func (n *nodes) addrs() (all []string) {
	for i := range n.Nodes {
		all = append(all, n.Listen(i))
	}
	return all
}

func (n *nodes) pids() (all []int) {
	for i := range n.Nodes {
		all = append(all, n.Nodes[(n.victim+i)%len(n.Nodes)].PID())
	}
	return all
}

func (n *nodes) chooseVictim(leader bool) {
	n.victim = n.Leader()
	if !leader {
		n.victim = (n.victim + 1) % len(n.Nodes)
	}
}

func (n *nodes) kill()    { n.s.must(n.Nodes[n.victim].Kill()) }
func (n *nodes) restart() { n.Spawn(n.victim) }

func (n *nodes) awaitWhole() {
	n.AwaitReady(n.victim)
	n.AwaitVoters()
	n.AwaitEven()
}

// valkey is one server without a replica or a disk, as the nodes' values have neither.
type valkey struct {
	s             *scope
	program, addr string
	cmd           *exec.Cmd
}

func startValkey(s *scope, w *world) *valkey {
	v := &valkey{s: s, program: w.valkey, addr: process.ReserveAddr(s)}
	v.restart()
	s.Cleanup(v.kill)
	v.awaitWhole()
	return v
}

func (v *valkey) addrs() []string { return []string{v.addr} }
func (v *valkey) pids() []int     { return []int{v.cmd.Process.Pid} }

func (*valkey) chooseVictim(bool) {}

func (v *valkey) kill() {
	_ = v.cmd.Process.Kill() // it may have ended
	_ = v.cmd.Wait()
}

func (v *valkey) restart() {
	host, port, err := net.SplitHostPort(v.addr)
	v.s.must(err)
	cmd := exec.Command(v.program, "--bind", host, "--port", port, "--save", "", "--maxmemory", "3gb", "--maxmemory-policy", "allkeys-lru")
	v.s.must(cmd.Start())
	v.cmd = cmd
}

func (v *valkey) awaitWhole() {
	v.s.await("Valkey accepts connections", func() error {
		ctx, cancel := context.WithTimeout(v.s.ctx, time.Second)
		defer cancel()
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", v.addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
