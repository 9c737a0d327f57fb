package consensus

import (
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard/control"
)

// failingDisk is the disk of one node. Its writes fail or hang until it is repaired.
type failingDisk struct {
	mu       sync.Mutex
	err      error         // of each write
	repaired chan struct{} // writes wait for that
}

func (d *failingDisk) full() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = syscall.ENOSPC
}

func (d *failingDisk) hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.repaired = make(chan struct{})
}

func (d *failingDisk) repair() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = nil
	if d.repaired != nil {
		close(d.repaired)
		d.repaired = nil
	}
}

func (d *failingDisk) write(store func() error) error {
	d.mu.Lock()
	err, wait := d.err, d.repaired
	d.mu.Unlock()
	if wait != nil {
		<-wait
	}
	if err != nil {
		return err
	}
	return store()
}

type logOnDisk struct {
	raft.LogStore
	d *failingDisk
}

func (s logOnDisk) StoreLogs(l []*raft.Log) error {
	return s.d.write(func() error { return s.LogStore.StoreLogs(l) })
}

type votesOnDisk struct {
	raft.StableStore
	d *failingDisk
}

func (s votesOnDisk) Set(k, v []byte) error {
	return s.d.write(func() error { return s.StableStore.Set(k, v) })
}

func (s votesOnDisk) SetUint64(k []byte, v uint64) error {
	return s.d.write(func() error { return s.StableStore.SetUint64(k, v) })
}

func (d *failingDisk) under(c Config) Config {
	c.logStore = func(s raft.LogStore) raft.LogStore { return logOnDisk{s, d} }
	c.voteStore = func(s raft.StableStore) raft.StableStore { return votesOnDisk{s, d} }
	return c
}

var disksFail = []struct {
	name string
	fail func(*failingDisk)
}{{"full", (*failingDisk).full}, {"hanging", (*failingDisk).hang}}

// A cannot write its log any more: B takes over its shards, and A refuses requests. With space, A gets
// shards again. The same holds if A led.
func TestSchedule_FailingDisk(t *testing.T) {
	process.NeedsTime(t)
	for _, disk := range disksFail {
		for _, leads := range []bool{false, true} {
			name := disk.name + " at a follower"
			if leads {
				name = disk.name + " at the leader"
			}
			t.Run(name, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					o := newObserver(t)
					var disks [3]failingDisk
					n1 := o.start(disks[0].under(o.config("n1")))
					o.allServed(5 * time.Second)
					join := n1.Addr().String()
					nodes := []*running{n1, o.start(disks[1].under(o.config("n2", join))), o.start(disks[2].under(o.config("n3", join)))}
					o.eventually("shards are even", 10*time.Second, o.even)
					o.eventually("all vote", 20*time.Second, func() bool { return len(n1.voterIDs()) == 3 })
					at := slices.IndexFunc(nodes, func(n *running) bool { return n.leads() == leads })
					a, b := nodes[at], nodes[(at+1)%3]

					disk.fail(&disks[at])
					name := a.id.Node
					t.Log("others served its shards after", o.eventually("others take over", 8*time.Second, func() bool {
						sum, by := o.served()
						return sum == 32 && by[name] == 0
					}))
					require.NotEmpty(t, a.Operator().Gauges().Disk)
					require.False(t, a.isEnded())
					_, err := b.Propose(within3s(t), control.Drain{Node: b.id.Node})
					require.NoError(t, err, "the others agree without it")
					time.Sleep(time.Minute)
					_, by := o.served()
					require.Zero(t, by[name])

					disks[at].repair()
					// After a minute of failures, raft retries every 10 s.
					t.Log("it served its part again after", o.eventually("it serves its part again", 20*time.Second, o.even))
					require.Empty(t, a.Operator().Gauges().Disk)
				})
			})
		}
	}
}

// The only member serves on, and refuses only what must be noted in the log.
func TestTheOnlyMemberServesWithoutItsDisk(t *testing.T) {
	for _, disk := range disksFail {
		t.Run(disk.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newObserver(t)
				var d failingDisk
				n := o.start(d.under(o.config("n1")))
				o.allServed(5 * time.Second)
				session := n.session()
				disk.fail(&d)
				for range 600 {
					time.Sleep(100 * time.Millisecond)
					sum, _ := o.served()
					require.Equal(t, 32, sum)
				}
				begun := time.Now()
				_, err := n.Propose(within3s(t), control.Drain{Node: "n1"})
				require.ErrorIs(t, err, ErrNoLeader)
				require.Zero(t, time.Since(begun), "it does not wait for the disk")
				d.repair()
				o.eventually("it can write", 500*time.Millisecond, func() bool { return n.io.DiskError() == nil })
				_, err = n.Propose(within3s(t), control.Drain{Node: "n1"})
				require.NoError(t, err)
				time.Sleep(10 * time.Second)
				o.allServed(time.Second)
				require.Equal(t, session, n.session(), "it has kept its values")
			})
		})
	}
}

// A node that starts on a full disk waits for space, and can be stopped meanwhile.
func TestStartOnAFullDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var d failingDisk
		c := d.under(o.config("n1"))
		n := o.start(c)
		o.allServed(5 * time.Second)
		require.NoError(t, n.stopClean())
		d.full()
		n = o.start(c)
		time.Sleep(time.Minute)
		require.False(t, n.isEnded())
		require.NoError(t, n.stopClean())
		o.start(c)
		time.Sleep(time.Second)
		d.repair()
		o.allServed(5 * time.Second)
	})
}
