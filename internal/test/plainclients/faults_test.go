//go:build !race

package plainclients

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
)

const (
	nodes     = 3
	shards    = 64
	cutLength = 7 * time.Second

	clusterPort = 11213
)

var allNodes = []int{0, 1, 2}

// cluster has the faults. Its sessions and stops have so much time that a busy machine loses no memory either.
type cluster struct {
	*process.Cluster
	t    *testing.T
	lab  *netlab.Lab
	rng  *rand.Rand
	logs string // of the stopped processes

	durable bool // all keys are declared, and further faults end sessions
}

func startCluster(t *testing.T, durable bool) *cluster {
	session := 30 * time.Second
	if durable {
		session = durableSession
	}
	c := &cluster{t: t, durable: durable, lab: netlab.New(t, nodes), rng: rand.New(rand.NewPCG(*seed, 0))}
	var options []process.Options
	for node := range nodes {
		host := c.lab.Addr(node)
		options = append(options, process.Options{Program: *server, Under: c.lab.Under(node), Flags: []string{
			"--insecure", "--listen", host + ":11211", "--admin", host + ":11212", "--cluster", fmt.Sprint(host, ":", clusterPort),
			"--shards", fmt.Sprint(shards), "--session-ttl", session.String(), "--drain-timeout", "50s", "--stop-delay", "0s",
		}})
	}
	c.Cluster = process.StartCluster(t, options...)
	c.AwaitEven()
	c.AwaitVoters()
	if durable {
		c.leasectl("durable", "add", "client", "cart:", "visit:", "job:", "ticket:", "account:")
	}
	return c
}

// runFaults runs each fault once, in a random order.
func (c *cluster) runFaults() {
	faults := []func(){
		func() { c.stall(300 * time.Millisecond) },
		func() { c.stall(2300 * time.Millisecond) }, // forwarded requests fail after 2 s
		c.cut,
		c.drain,
		c.restart,
	}
	if c.durable {
		faults = append(faults, c.durableFaults()...)
	}
	for _, i := range c.rng.Perm(len(faults)) {
		faults[i]()
		c.RestartResting()
		c.AwaitEven()
		c.leasectl("moves", "--wait") // and for the backups
		time.Sleep(lateFor + 500*time.Millisecond)
	}
}

// runMoves is for the faults that show in few moves.
func (c *cluster) runMoves() {
	for _, fault := range []func(){c.restart, c.drain, c.restart} {
		fault()
		c.AwaitEven()
		time.Sleep(200 * time.Millisecond)
	}
}

func (c *cluster) logf(format string, args ...any) {
	c.t.Logf(time.Now().Format("15:04:05.000 ")+format, args...)
}

func name(node int) string { return fmt.Sprint("n", node+1) }

func (c *cluster) stall(length time.Duration) {
	node := c.rng.IntN(nodes)
	c.logf("%s stalls for %v", name(node), length)
	process.Pause(c.t, c.Nodes[node].PID())
	time.Sleep(length)
	require.NoError(c.t, c.Nodes[node].Signal(syscall.SIGCONT))
}

// cut separates the two nodes that do not lead, so that both keep their sessions.
func (c *cluster) cut() {
	leader := c.Leader()
	a := (leader + 1) % nodes
	b := (leader + 2) % nodes
	c.logf("%s and %s are cut off from each other for %v", name(a), name(b), cutLength)
	c.lab.CutBoth(a, b)
	time.Sleep(cutLength)
	c.lab.Heal()
}

func (c *cluster) drain() {
	node := name(c.rng.IntN(nodes))
	c.logf("%s is drained, and gets its shards back", node)
	for _, flag := range []string{"--wait", "--undo"} {
		c.leasectl("drain", node, flag)
	}
}

func (c *cluster) leasectl(args ...string) {
	out, err := exec.Command(process.Binary(c.t, "leasectl"), append([]string{"--server", c.Admin(0)}, args...)...).CombinedOutput()
	require.NoError(c.t, err, "%s", out)
}

func (c *cluster) restart() {
	node := c.rng.IntN(nodes)
	c.logf("%s restarts", name(node))
	c.stop(node)
	c.Start(node)
}

// stop stops nodes at once, and keeps their logs. Only a stop makes a node log its latest losses at once.
func (c *cluster) stop(some ...int) {
	for _, node := range some {
		require.NoError(c.t, c.Nodes[node].Signal(syscall.SIGTERM))
	}
	for _, node := range some {
		p := c.Nodes[node]
		code, err := p.Wait(process.StopTimeout)
		require.NoError(c.t, err)
		require.Zero(c.t, code, p.Log())
		c.logs += p.Log()
	}
}
