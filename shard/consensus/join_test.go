package consensus

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/control"
)

// ends waits for the end of a node with an error.
func (r *running) ends() error {
	select {
	case err := <-r.ended:
		return err
	case <-time.After(10 * time.Second):
		return nil
	}
}

func TestRefusals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n1 := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		n2 := o.start(o.config("n2", n1.Addr().String()))
		o.eventually("n2 owns shards", 10*time.Second, func() bool { _, by := o.served(); return by["n2"] == 16 })
		x := newObserver(t)
		x.net = o.net
		elsewhere := x.config("x1")
		elsewhere.ClusterID = "elsewhere"
		x1 := x.start(elsewhere)
		x.allServed(5 * time.Second)

		join := func(node string, change func(*Config)) error {
			c := o.config(node, n1.Addr().String())
			change(&c)
			return o.start(c).ends()
		}
		require.NoError(t, n2.stopClean())
		require.ErrorContains(t, join("n2", func(*Config) {}),
			"the data directory of n2 was wiped or replaced: start it under another --node-id, or run `leasectl forget n2` first")
		require.ErrorContains(t, join("n1", func(*Config) {}), "two nodes are called n1: start one of them under another --node-id")
		require.ErrorContains(t, join("n4", func(c *Config) { c.Shards = 64 }), "has 32 shards, which cannot change: start n4 with --shards 32")
		require.ErrorContains(t, join("n5", func(c *Config) { c.ClusterID = "other" }), "correct --join, or omit --cluster-id")

		// A directory with a cluster never joins another one, and logs that.
		require.NoError(t, x1.stopClean())
		moved := x1.cfg
		moved.Join = []string{n1.Addr().String()}
		var log logBuffer
		moved.Logger = log.logger()
		x1 = x.start(moved)
		x.allServed(5 * time.Second)
		x.eventually("it warns", 5*time.Second, func() bool {
			return log.has("--join names another cluster; this node stays in its own") && log.has("two clusters cannot merge")
		})
		require.Equal(t, "elsewhere", x1.Map().Cluster)
		n1.View(func(st *control.State) { require.Len(t, st.Members, 2) })
	})
}

func TestDirectoryRefusals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		refused := func(sentence string, change func(*Config)) {
			t.Helper()
			c := n.cfg
			change(&c)
			_, err := Open(c)
			require.ErrorContains(t, err, sentence)
		}
		refused("is in use by another process", func(*Config) {})
		o.eventually("it is a member", time.Second, func() bool {
			data, err := os.ReadFile(filepath.Join(n.cfg.Dir, identityName))
			return err == nil && strings.Contains(string(data), `"member"`)
		})
		require.NoError(t, n.stopClean())
		refused("belongs to node n1: start it with --node-id n1", func(c *Config) { c.NodeID = "n2" })
		refused("omit --cluster-id", func(c *Config) { c.ClusterID = "other" })
		refused("start with --shards 32, or omit it", func(c *Config) { c.Shards = 64 })

		require.NoError(t, os.Remove(filepath.Join(n.cfg.Dir, "raft.db")))
		require.NoError(t, os.RemoveAll(filepath.Join(n.cfg.Dir, "snapshots")))
		refused("has lost the log of n1", func(*Config) {})
		require.NoError(t, os.WriteFile(filepath.Join(n.cfg.Dir, "raft.db"), nil, 0o600))
		require.NoError(t, os.Remove(filepath.Join(n.cfg.Dir, identityName)))
		refused("restore that file", func(*Config) {})
	})
}

// A start that fails before it serves does not decide what the next one does.
func TestFailedFirstStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n1 := o.start(o.config("n1"))
		o.allServed(5 * time.Second)

		alone := o.config("")
		n, err := Open(alone)
		require.NoError(t, err)
		require.NoError(t, n.Enter(t.Context()))
		require.NoError(t, n.Stop(t.Context())) // as when a port is in use
		require.NoFileExists(t, filepath.Join(alone.Dir, identityName))

		wrong := alone
		wrong.Join, wrong.Shards = []string{n1.Addr().String()}, 64
		require.ErrorContains(t, o.start(wrong).ends(), "has 32 shards")

		right := alone
		right.NodeID, right.Join = "n2", wrong.Join
		o.start(right)
		o.eventually("n2 owns shards", 10*time.Second, func() bool { _, by := o.served(); return by["n2"] == 16 })
	})
}

// --join has no effect on a node with a cluster of its own. The log says so, even if the first
// nodes of both clusters have the same name, or no node is at the address.
func TestJoinWithAClusterOfItsOwn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, other := newObserver(t), newObserver(t)
		other.net = o.net
		n1 := o.start(o.config("n1"))
		alone := other.start(other.config("n1"))
		other.allServed(5 * time.Second)
		for _, join := range []string{n1.Addr().String(), "127.0.0.1:1"} {
			require.NoError(t, alone.stopClean())
			var log logBuffer
			alone.cfg.Join, alone.cfg.Logger = []string{join}, log.logger()
			alone = other.start(alone.cfg)
			other.allServed(5 * time.Second)
			require.True(t, log.has("this node is the only member of its own cluster; to join another cluster, start it on an empty data directory"))
			time.Sleep(time.Second)
			require.Equal(t, join != "127.0.0.1:1", log.has("--join names another cluster"))
		}

		// The members of a cluster restart with --join, and get no such warning.
		n2 := o.start(o.config("n2", n1.Addr().String()))
		o.eventually("n2 owns shards", 10*time.Second, func() bool { _, by := o.served(); return by["n2"] == 16 })
		addresses := []string{n1.Addr().String(), n2.Addr().String()}
		for _, n := range []*running{n2, n1} {
			require.NoError(t, n.stopClean())
			var log logBuffer
			cfg := n.cfg
			cfg.Join, cfg.Logger, cfg.Cluster = addresses, log.logger(), n.Addr().String()
			o.start(cfg)
			o.eventually("both own shards", 10*time.Second, func() bool { _, by := o.served(); return by["n1"] == 16 && by["n2"] == 16 })
			require.False(t, log.has("--join"))
		}
	})
}

// Raft's goroutines may dial before the node has stored its raft instance.
func TestRaftDialsOnlyAfterTheStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		cfg := o.config("n1")
		n, err := Open(cfg)
		require.NoError(t, err)
		dialled := make(chan struct{})
		go func() {
			defer close(dialled)
			n.addressForRaft("n2")
		}()
		synctest.Wait()
		require.False(t, isClosed(dialled))
		o.run(n, cfg)
		<-dialled
	})
}

// TestDamagedLog: an entry that the disk has changed is not applied.
func TestDamagedLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		require.NoError(t, n.stopClean())
		d, err := raftboltdb.NewBoltStore(filepath.Join(n.cfg.Dir, "raft.db")) // without the checksums
		require.NoError(t, err)
		var l raft.Log
		last, err := d.LastIndex()
		require.NoError(t, err)
		require.NoError(t, d.GetLog(last-1, &l))
		l.Data = append([]byte(nil), l.Data...)
		l.Data[len(l.Data)/2] ^= 1
		require.NoError(t, d.StoreLog(&l))
		require.NoError(t, d.Close())
		_, err = Open(n.cfg)
		require.ErrorContains(t, err, fmt.Sprintf("entry %d of the log is damaged", last-1))
		_, err = Recover(n.cfg.Dir, false)
		require.ErrorContains(t, err, "recover another node")
	})
}

// A joining node waits until a member can be reached, and skips its own address.
func TestJoinWaitsForMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		c1 := o.config("n1")
		n1, err := Open(c1)
		require.NoError(t, err)
		addr := n1.Addr().String()
		require.NoError(t, n1.Stop(t.Context()))

		c2 := o.config("n2", "127.0.0.1:1", addr)
		c2.Cluster = "127.0.0.1:0"
		n2, err := Open(c2)
		require.NoError(t, err)
		n2.cfg.Join = append([]string{n2.Addr().String()}, n2.cfg.Join...)
		r2 := &running{Node: n2, host: o.host("n2"), ended: make(chan error, 1)}
		go func() { r2.ended <- n2.Run(r2.host) }()
		t.Cleanup(func() { _ = r2.stopClean() })
		time.Sleep(300 * time.Millisecond)
		c1.Cluster = addr
		o.start(c1)
		t.Log("even after", o.eventually("shards are even", 10*time.Second, func() bool {
			_, by := o.served()
			return by["n1"] == 16 && by["n2"] == 16
		}))
	})
}

// The schedule is at admit.
func TestNoNodeJoinsBeforeTheFounder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		c1, late := o.config("n1"), time.Now().Add(5*time.Second)
		c1.ClientAddr = func() string { // it is asked between the first entry and the founder's own
			time.Sleep(time.Until(late))
			return ""
		}
		n1 := o.start(c1)
		o.start(o.config("n2", n1.Addr().String()))
		o.eventually("both nodes own shards", time.Minute, func() bool {
			_, by := o.served()
			return by["n1"] == 16 && by["n2"] == 16
		})
	})
}

func TestStopDuringJoin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config("n1", "127.0.0.1:1"))
		time.Sleep(100 * time.Millisecond)
		_, ok, why := n.Leader()
		require.False(t, ok)
		require.Equal(t, "this node has not joined yet", why)
		require.NoError(t, n.stopClean())
		require.NoError(t, <-n.ended)
	})
}

// A node that was down gets a snapshot and continues from there.
func TestALaggingNodeGetsASnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		late := others[0]
		require.NoError(t, late.stopClean())
		o.allServed(2 * time.Second)
		c := leader.raft.ReloadableConfig()
		c.TrailingLogs = 1
		require.NoError(t, leader.raft.ReloadConfig(c))
		time.Sleep(5 * time.Second) // the transport holds one request until the node returns, and more renewals must follow its entries
		require.NoError(t, leader.raft.Snapshot().Error())
		time.Sleep(time.Second)

		late = o.start(late.cfg)
		t.Log("even again after", o.eventually("shards are even", 10*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by[late.ID()] >= 10
		}))
		snaps, err := late.disk.Snapshots().List()
		require.NoError(t, err)
		require.NotEmpty(t, snaps, "no snapshot was sent")
		first, err := late.disk.Log().FirstIndex()
		require.NoError(t, err)
		require.Greater(t, first, snaps[0].Index, "entries below the snapshot still exist")
	})
}

func TestAnotherTTLIsIgnoredWithAWarning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n1 := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		for _, given := range []time.Duration{0, 3 * time.Second, 5 * time.Second} {
			c := o.config(fmt.Sprintf("n%d", 2+given/time.Second), n1.Addr().String())
			var log logBuffer
			c.Logger, c.SessionTTL = log.logger(), given
			n := o.start(c)
			o.eventually("it owns shards", 20*time.Second, func() bool { _, by := o.served(); return by[n.ID()] > 0 })
			warned := func() bool { return log.has("--session-ttl is only for a new cluster; using the cluster's TTL") }
			if given == 5*time.Second {
				o.eventually("it warns", 5*time.Second, warned)
			} else {
				require.False(t, warned())
			}
			n.View(func(st *control.State) { require.Equal(t, 3*time.Second, st.Settings.TTL) })
		}
	})
}
