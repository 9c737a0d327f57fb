package consensus

import (
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/shard/control"
)

// A node that keeps crashing would get its share of the values after each start, and lose them again. So it rests for a while: it publishes a
// tiny weight, by which a leader of any release gives it no shards unless no other node can take them.
//
// The node counts its crashes itself, because the others cannot tell a crash from a clean stop without a majority.

const (
	// crashesName is a file with the number of crashes in a row, should the running process crash too. A clean stop removes it.
	crashesName = "crashes"
	// restFrom is the crash after which a node rests for Config.CrashRest. Each further one doubles that, up to maxDoublings times.
	restFrom, maxDoublings = 3, 4
	// stableRests is how many times Config.CrashRest a node must run after its rest, until its crashes are forgotten.
	stableRests = 15
)

type crashes struct {
	count   atomic.Int64 // in a row, before this process; 0 below restFrom
	resting atomic.Bool
	last    bool // the process before this one has crashed

	mu   sync.Mutex
	path string // "" after a clean stop has begun
}

// save ignores errors, because the count only saves misses, and the log reports a failing disk.
func (c *crashes) save(count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.path != "" {
		_ = os.WriteFile(c.path, []byte(strconv.Itoa(count)), 0o600)
	}
}

// forget removes the count of crashes, at a clean stop.
func (c *crashes) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.path != "" {
		_ = os.Remove(c.path) // as in save
		c.path = ""
	}
}

// countCrashes reads how often this node has crashed in a row, and lets it rest if that is often. It must run before the node
// publishes its weight.
func (n *Node) countCrashes() {
	if n.cfg.CrashRest == 0 {
		return
	}
	text, _ := os.ReadFile(filepath.Join(n.cfg.Dir, crashesName)) // there is none after a clean stop
	count, _ := strconv.Atoi(string(text))
	n.crashes.last = count > 0
	n.crashes.save(count + 1)
	var rest time.Duration
	if count >= restFrom {
		rest = n.cfg.CrashRest << min(count-restFrom, maxDoublings)
		n.crashes.count.Store(int64(count))
		n.crashes.resting.Store(true)
		n.cfg.Logger.Warn("this node keeps crashing, so it leaves its shards to healthy nodes for a while; a clean restart ends that", "crashes", count, "for", rest)
	}
	n.spawn(func() {
		if !n.runsFor(rest) {
			return
		}
		n.crashes.resting.Store(false)
		if n.runsFor(stableRests * n.cfg.CrashRest) {
			n.crashes.count.Store(0)
			n.crashes.save(1)
		}
	})
}

// runsFor waits for a time, and returns false if the node ends first.
func (n *Node) runsFor(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-n.ended:
		return false
	}
}

func (n *Node) weight() uint64 {
	memory := uint64(max(n.cfg.Memory, 0))
	if n.crashes.resting.Load() || n.restsForJournal() {
		return control.RestingWeight(memory)
	}
	return memory
}
