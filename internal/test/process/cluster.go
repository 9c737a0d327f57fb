package process

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Cluster is a cluster of leasecached processes: n1, n2 and so on. A restarted node keeps its
// addresses and its data directory.
type Cluster struct {
	Nodes []*Process // the current process of each

	t    TB
	with []Options
}

// ClusterTimeout limits each wait for the cluster. Only a cluster that hangs reaches it.
const ClusterTimeout = 2 * time.Minute

// StartCluster starts a node for each of the options, and waits until all serve. Missing flags
// are added, also --node-id and --join. See AwaitEven and AwaitVoters.
func StartCluster(t TB, nodes ...Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	for _, o := range nodes {
		c.Add(o)
	}
	return c
}

// Add starts another node, like StartCluster.
func (c *Cluster) Add(o Options) {
	c.t.Helper()
	i := len(c.with)
	flags := slices.Clone(o.Flags)
	for _, name := range []string{"--listen", "--admin", "--cluster"} {
		if flagIn(flags, name) == "" {
			flags = append(flags, name, ReserveAddr(c.t))
		}
	}
	flags = append(flags, "--node-id", nodeID(i))
	if i > 0 {
		flags = append(flags, "--join", flagIn(c.with[0].Flags, "--cluster"))
	}
	o.Flags = flags
	if o.DataDir == "" {
		o.DataDir = DataDir(c.t)
	}
	c.with, c.Nodes = append(c.with, o), append(c.Nodes, nil)
	c.Start(i)
}

// Readdress changes the client address of a stopped node.
func (c *Cluster) Readdress(i int) {
	c.t.Helper()
	flags := slices.Clone(c.with[i].Flags)
	flags[slices.Index(flags, "--listen")+1] = ReserveAddr(c.t)
	c.with[i].Flags = flags
}

// Options returns those of a node, to change them for its next start.
func (c *Cluster) Options(i int) *Options { return &c.with[i] }

// flagIn returns the value of a flag that was given as two words.
func flagIn(flags []string, name string) string {
	if i := slices.Index(flags, name); i >= 0 && i+1 < len(flags) {
		return flags[i+1]
	}
	return ""
}

// Start starts a stopped node and waits until it serves.
func (c *Cluster) Start(i int) {
	c.t.Helper()
	c.Spawn(i)
	if err := c.Nodes[i].awaitReady(); err != nil {
		c.t.Fatalf("n%d: %v\n%s", i+1, err, c.Nodes[i].Log())
	}
}

// Spawn starts a stopped node and does not wait.
func (c *Cluster) Spawn(i int) {
	c.t.Helper()
	p, err := Spawn(c.t, c.with[i])
	if err != nil {
		c.t.Fatal(err)
	}
	c.Nodes[i] = p
}

// AwaitReady waits until a spawned node serves.
func (c *Cluster) AwaitReady(i int) {
	c.t.Helper()
	if err := c.Nodes[i].awaitReady(); err != nil {
		c.t.Fatalf("n%d: %v\n%s", i+1, err, c.Nodes[i].Log())
	}
}

// DataDir returns the data directory of a node.
func (c *Cluster) DataDir(i int) string { return c.with[i].DataDir }

// EmptyJournalLogs damages the journal of a node that is down, so that it opens in an older state. It returns the newest log's name.
func (c *Cluster) EmptyJournalLogs(i int) string {
	c.t.Helper()
	logs, err := filepath.Glob(filepath.Join(c.DataDir(i), "durable-journal", "*.log"))
	for _, log := range logs {
		err = errors.Join(err, os.Truncate(log, 0))
	}
	if err != nil || len(logs) == 0 {
		c.t.Fatalf("cannot empty the %d logs of %s: %v", len(logs), nodeID(i), err)
	}
	return filepath.Base(slices.Max(logs))
}

// Listen returns the client address of a node, which need not run.
func (c *Cluster) Listen(i int) string { return flagIn(c.with[i].Flags, "--listen") }

// Admin returns the address of the admin interface of a node, which need not run.
func (c *Cluster) Admin(i int) string { return flagIn(c.with[i].Flags, "--admin") }

// Owned returns the shards of node i by the map of node by.
func (c *Cluster) Owned(i, by int) ([]int, error) {
	m, err := readMap(c.with[by].TLS, c.Listen(by))
	if err != nil {
		return nil, err
	}
	return m.ownedBy(i), nil
}

func (m *OwnersMap) ownedBy(i int) (owned []int) {
	for s, o := range m.Owners {
		if o >= 0 && m.Nodes[o].ID == nodeID(i) {
			owned = append(owned, s)
		}
	}
	return owned
}

// names reports whether the map has this address for a node's clients.
func (m *OwnersMap) names(id, addr string) bool {
	for _, n := range m.Nodes {
		if n.ID == id {
			return n.Addr == addr
		}
	}
	return false
}

// AwaitEven waits until the maps of all nodes agree: every shard has an owner, each node owns
// about as many as the others, and clients can find each node's address.
func (c *Cluster) AwaitEven() {
	c.t.Helper()
	c.Await("all nodes own shards", func() error {
		for by := range c.Nodes {
			m, err := readMap(c.with[by].TLS, c.Listen(by))
			if err != nil {
				return err
			}
			part := len(m.Owners) / len(c.Nodes)
			for i := range c.Nodes {
				if !m.names(nodeID(i), c.Listen(i)) {
					return fmt.Errorf("n%d does not know where clients reach n%d", by+1, i+1)
				}
				owned := m.ownedBy(i)
				if len(owned) < part || len(owned) > part+1 {
					return fmt.Errorf("n%d says that n%d owns %v", by+1, i+1, owned)
				}
			}
		}
		return nil
	})
}

// RestartResting ends the rest of each node that keeps crashing, by a clean restart. All nodes must serve.
//
// A resting node leaves its shards to the others, and may do so for longer than ClusterTimeout. So a test
// that kills nodes at random needs this step before AwaitEven.
func (c *Cluster) RestartResting() {
	c.t.Helper()
	for i, p := range c.Nodes {
		var status struct{ Crashes int }
		c.Await(nodeID(i)+" tells its status", func() error { return p.getJSON("/api/v1/status", &status) })
		if status.Crashes > 0 {
			c.restart(i)
		}
	}
}

func (c *Cluster) restart(i int) {
	c.t.Helper()
	if err := c.Nodes[i].Stop(); err != nil {
		c.t.Fatalf("%s: %v", nodeID(i), err)
	}
	c.Start(i)
}

// AwaitVoters waits until all nodes of a new cluster vote, about ten seconds. The number of nodes
// must be odd and at most five.
func (c *Cluster) AwaitVoters() {
	c.t.Helper()
	c.Await("all nodes vote", func() error {
		o, err := c.Nodes[0].Overview()
		if err != nil {
			return err
		}
		votes := 0
		for _, n := range o.Nodes {
			if n.Votes {
				votes++
			}
		}
		if votes < len(c.Nodes) {
			return fmt.Errorf("%d of %d nodes vote", votes, len(c.Nodes))
		}
		return nil
	})
}

// Leader returns the running node that leads in the newest term.
func (c *Cluster) Leader() int {
	c.t.Helper()
	leader := -1
	c.Await("a node leads", func() error {
		newest := uint64(0)
		var errs []error
		for i, p := range c.Nodes {
			if !p.Alive() {
				continue
			}
			o, err := p.Overview()
			if err != nil {
				errs = append(errs, err)
			} else if o.Leader == nodeID(i) && o.Term > newest {
				leader, newest = i, o.Term
			}
		}
		if newest == 0 {
			return fmt.Errorf("no running node says that it leads: %w", errors.Join(errs...))
		}
		return nil
	})
	return leader
}

func nodeID(i int) string { return fmt.Sprintf("n%d", i+1) }

// SetSessionTTL changes how long sessions last. A node has its session until it ends, so all nodes are
// restarted, one after the other.
func (c *Cluster) SetSessionTTL(ttl time.Duration) {
	c.t.Helper()
	c.Await("the new session TTL is agreed on", func() error {
		body := fmt.Sprintf(`{"session_ttl_ms":%d}`, ttl.Milliseconds())
		resp, err := c.Nodes[0].HTTP().Post(c.Nodes[0].URL("/api/v1/set"), "application/json", strings.NewReader(body))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	})
	for i := range c.Nodes {
		c.restart(i)
		c.AwaitEven()
	}
}

// Await repeats done until it returns no error.
func (c *Cluster) Await(what string, done func() error) {
	c.t.Helper()
	var err error
	for deadline := time.Now().Add(ClusterTimeout); time.Now().Before(deadline); time.Sleep(25 * time.Millisecond) {
		if err = done(); err == nil {
			return
		}
	}
	c.t.Fatalf("not within %v: %s: %v", ClusterTimeout, what, err)
}

// mapLimit limits the wait for a shard map.
const mapLimit = 5 * time.Second

// ReadMap returns the shard map of a node.
func ReadMap(addr string) (OwnersMap, error) { return readMap(nil, addr) }

func readMap(ca *CA, addr string) (m OwnersMap, err error) {
	nc, err := ca.Dial(addr)
	if err != nil {
		return m, err
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(mapLimit)) // if this fails, the next call does
	if _, err := io.WriteString(nc, "lm\r\n"); err != nil {
		return m, err
	}
	r := bufio.NewReader(nc)
	line, err := r.ReadString('\n')
	if err != nil {
		return m, err
	}
	var size int
	if _, err := fmt.Sscanf(line, "VA %d ", &size); err != nil {
		return m, fmt.Errorf("the reply to lm is %q", strings.TrimSpace(line))
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return m, err
	}
	return m, json.Unmarshal(body, &m)
}

// OwnersMap is a part of the JSON of lm.
type OwnersMap struct {
	Nodes  []struct{ ID, Addr, State string }
	Owners []int
	Epochs []uint64
}
