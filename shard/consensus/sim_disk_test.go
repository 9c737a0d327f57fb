package consensus_test

import (
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// simDisk delays the writes of a machine.
type simDisk struct {
	latency atomic.Int64 // of a write, which has two syncs
	stall   simPause
}

func (d *simDisk) write() {
	for began := time.Now(); time.Since(began) < time.Duration(d.latency.Load()); {
		time.Sleep(pauseStep)
	}
	d.stall.wait()
}

func (d *simDisk) heal() {
	d.latency.Store(0)
	d.stall.end()
}

// simLog also stops while its machine pauses.
type simLog struct {
	raft.LogStore
	n *simNode
}

func (l simLog) StoreLogs(logs []*raft.Log) error {
	l.n.pause.wait()
	l.n.disk.write()
	return l.LogStore.StoreLogs(logs)
}

type simVotes struct {
	raft.StableStore
	n *simNode
}

func (v simVotes) Set(key, value []byte) error {
	v.n.disk.write()
	return v.StableStore.Set(key, value)
}

func (v simVotes) SetUint64(key []byte, value uint64) error {
	v.n.disk.write()
	return v.StableStore.SetUint64(key, value)
}

func (s *sim) slowDown(write time.Duration, nodes ...*simNode) {
	s.logf("a write takes %v", write)
	for _, n := range nodes {
		n.disk.latency.Store(int64(write))
	}
}

func (s *sim) anyLatency() time.Duration { return 40 * time.Millisecond << s.rng.IntN(6) }

func slowDiskFault(s *sim, n *simNode) {
	s.note("the disk of %s is slow", n)
	s.slowDown(s.anyLatency(), n)
}

func slowDisksFault(s *sim, _ *simNode) {
	s.note("all disks are slow")
	s.slowDown(s.anyLatency(), s.nodes...)
}

func stalledDisksFault(s *sim, _ *simNode) {
	s.stallDisks(time.Duration(1+s.rng.IntN(9)) * time.Second)
}

func (s *sim) stallDisks(d time.Duration) {
	s.note("all disks stall")
	for _, n := range s.nodes {
		n.disk.stall.hold(d)
	}
}

// withDisks plays a schedule with the default TTL, for each duration of a write in milliseconds.
func withDisks(t *testing.T, play func(s *sim, write time.Duration), writes ...time.Duration) {
	for _, write := range writes {
		write *= time.Millisecond
		t.Run(write.String(), func(t *testing.T) {
			scheduleWith(t, 3*time.Second, 0, func(s *sim) {
				time.Sleep(2 * time.Second) // the first moves end
				play(s, write)
			})
		})
	}
}

// sessions returns those that a node knows. Values live as long as their session.
func (n *simNode) sessions() map[string]shard.Session {
	of := make(map[string]shard.Session)
	n.proc.node.View(func(st *control.State) {
		for id, m := range st.Members {
			of[id] = m.Session
		}
	})
	return of
}

func (n *simNode) term() uint64 { return n.proc.node.Operator().Gauges().Term }

func (s *sim) always(what string, d time.Duration, holds func() bool) {
	for end := time.Now().Add(d); time.Now().Before(end) && !s.failed(); time.Sleep(50 * time.Millisecond) {
		if !holds() {
			s.failf("it is not always true that %s", what)
		}
	}
}

func TestSlowLeaderGivesUpTheLead(t *testing.T) {
	process.NeedsTime(t)
	withDisks(t, func(s *sim, write time.Duration) {
		slow := s.leader()
		other := s.another(slow)
		session := other.sessions()[other.name]
		s.slowDown(write, slow)
		s.wait("another node leads", 6*time.Second, func() bool {
			id, ok, _ := other.proc.node.Leader()
			return ok && id != slow.name
		})
		time.Sleep(30 * time.Second)
		term := other.term()
		s.always("all is served under one leader", 30*time.Second, func() bool {
			return s.allServed() && other.term() == term && other.sessions()[other.name] == session
		})
		slow.disk.heal()
		s.wait("the node has shards again", 20*time.Second, s.allServe)
	}, 300, 600, 1200, 1800, 3000)
}

func TestSlowNodeGetsNoShards(t *testing.T) {
	withDisks(t, func(s *sim, write time.Duration) {
		slow := s.another(s.leader())
		slow.proc.stop()
		s.slowDown(write, slow)
		s.restart(slow)
		s.always("it has no shard", 30*time.Second, func() bool { return slow.shards() == 0 })
		slow.disk.heal()
		s.wait("it has shards again", 10*time.Second, s.allServe)
	}, 300, 600)
}

func TestAllDisksAreSlow(t *testing.T) {
	process.NeedsTime(t)
	withDisks(t, func(s *sim, write time.Duration) {
		n := s.nodes[0]
		before := n.sessions()
		s.slowDown(write, s.nodes...)
		time.Sleep(time.Minute)
		term := n.term()
		s.always("the leader stays, and serves if renewals can be in time", time.Minute, func() bool {
			return n.term() == term && s.leading() != nil && (s.allServed() || write > 400*time.Millisecond)
		})
		healed(s, nil)
		s.wait("all is served", 10*time.Second, s.allServed)
		s.always("no session has ended", time.Second, func() bool { return maps.Equal(before, n.sessions()) })
	}, 60, 200, 400, 600, 800, 1200)
}

func TestElectionOnSlowDisks(t *testing.T) {
	withDisks(t, func(s *sim, write time.Duration) {
		s.leader().proc.kill(false)
		s.slowDown(write, s.nodes...)
		s.wait("the others serve all shards", 30*time.Second, s.allServed)
	}, 60, 200, 400)
}

func TestSessionsOutlastAStall(t *testing.T) {
	withDisks(t, func(s *sim, stall time.Duration) {
		before := s.nodes[0].sessions()
		s.stallDisks(stall)
		time.Sleep(4 * time.Second)
		s.always("nothing is served", stall-4*time.Second, func() bool {
			return !slices.ContainsFunc(s.nodes, func(n *simNode) bool { return n.shards() > 0 })
		})
		s.wait("all is served", 6*time.Second, s.allServed)
		s.always("no session has ended", 5*time.Second, func() bool { return maps.Equal(before, s.nodes[0].sessions()) })
	}, 7_000, 120_000)
}

func TestReturnAfterALongTime(t *testing.T) {
	withDisks(t, func(s *sim, away time.Duration) {
		n := s.another(s.leader())
		n.proc.kill(false)
		time.Sleep(away)
		s.restart(n)
		s.wait("it has shards again", 3*time.Second, s.allServe)
	}, 24_000, 27_000, 30_000)
}
