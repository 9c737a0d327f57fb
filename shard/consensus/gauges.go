package consensus

import (
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// gauges has counters since the node started.
type gauges struct {
	moved, stayed atomic.Uint64 // planned moves of this node's shards: completed, cancelled
	until         atomic.Int64  // end of its session by the monotonic clock; 0: no session
	suspended     atomic.Bool
	vanished      atomic.Bool // see watchDirectory
}

func (t *gauges) countMove(stays bool) {
	if stays {
		t.stayed.Add(1)
		return
	}
	t.moved.Add(1)
}

// countingHost records the end of the session.
type countingHost struct {
	Host
	t *gauges
}

func (c countingHost) Extend(s shard.Session, until control.Deadline) bool {
	ok := c.Host.Extend(s, until)
	if ok {
		c.t.until.Store(int64(until.Mono))
	} else {
		c.t.until.Store(0)
	}
	return ok
}

func (c countingHost) Suspend(s shard.Session) {
	c.t.until.Store(0)
	c.Host.Suspend(s)
}

func (c countingHost) Lapse(s shard.Session) {
	c.t.until.Store(0)
	c.Host.Lapse(s)
}

func (c countingHost) Rest(s shard.Session) []shard.ID {
	c.t.until.Store(0)
	return c.Host.Rest(s)
}

// Gauges returns the node's metrics.
func (p Operator) Gauges() control.Gauges {
	n := p.n
	g := control.Gauges{Moved: n.gauges.moved.Load(), Stayed: n.gauges.stayed.Load(), SlowWrite: n.io.SlowWrite()}
	g.Crashes, g.DirVanished = n.crashes.count.Load(), n.gauges.vanished.Load()
	n.fsm.view(func(st *control.State) {
		g.Applied = st.Index
		session := st.Members[n.id.Node].Session
		if session == 0 {
			return
		}
		for i := range st.Shards {
			if st.Shards[i].Session == session {
				g.Owned++
			}
		}
	})
	if err := n.io.DiskError(); err != nil {
		g.Disk = err.Error()
	}
	if until := control.Mono(n.gauges.until.Load()); until != 0 {
		g.SessionLeft = max(0, time.Duration(until-n.cfg.Clock().Mono))
	}
	select {
	case <-n.started:
		g.Term, g.Leads = n.raft.CurrentTerm(), n.leaderID() == n.id.Node
		g.Committed = max(n.raft.CommitIndex(), g.Applied) // after a start from a snapshot, Raft has 0 until it hears a leader
	default:
	}
	return g
}
