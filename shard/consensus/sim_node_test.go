package consensus_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/shard/consensus"
	"github.com/leasecache/leasecache/shard/control"
)

// simClock is a machine's clock. It runs at its own rate, and its wall clock can be stepped. It
// outlives processes.
type simClock struct {
	mu     sync.Mutex
	begin  time.Time
	rate   float64
	offset time.Duration // of the wall clock
	one    bool          // a bug: steps change the monotonic clock, too
}

func (c *simClock) read() control.Reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	// It begins at one second, so that zero is in the past.
	mono := time.Second + time.Duration(float64(time.Since(c.begin))*c.rate)
	if c.one {
		return control.Reading{Mono: control.Mono(mono + c.offset), Wall: control.Wall(c.begin.UnixNano() + int64(mono+c.offset))}
	}
	return control.Reading{Mono: control.Mono(mono), Wall: control.Wall(c.begin.UnixNano() + int64(mono+c.offset))}
}

func (c *simClock) step(by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offset += by
}

// simNode is a machine: a data directory and a clock, with or without a process.
type simNode struct {
	s                       *sim
	name                    string
	dir                     string
	clock                   *simClock
	pause                   *simPause // of the whole machine
	applyPause, memoryPause *simPause // of applying entries; of opening shards
	proc                    *simProc  // nil: no process
	disk                    simDisk
	rows                    *memdisk.Dir
	saved                   savedValues
	starts                  int
	spare                   bool          // it joins later or never
	removed                 bool          // perhaps; it must not restart
	ttl                     time.Duration // the flag of this node; 0: that of all nodes
}

// simProc is a process.
type simProc struct {
	machine *simNode
	node    *consensus.Node
	plane   *plane        // nil until the node has entered a cluster
	dead    chan struct{} // closed by kill
	done    chan struct{} // closed when the process has ended
	mu      sync.Mutex    // of ended
	ended   error
}

// simPause blocks goroutines while it is active.
type simPause struct {
	mu    sync.Mutex
	until time.Time
}

const pauseStep = 20 * time.Millisecond

func (p *simPause) wait() {
	for {
		p.mu.Lock()
		wait := time.Until(p.until)
		p.mu.Unlock()
		if wait <= 0 {
			return
		}
		time.Sleep(min(wait, pauseStep)) // it may end early
	}
}

func (p *simPause) active() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().Before(p.until)
}

func (p *simPause) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.until = time.Now()
}

func (p *simPause) hold(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := time.Now().Add(d); t.After(p.until) {
		p.until = t
	}
}

func (s *sim) newNode(name string, rate float64) *simNode {
	dir := filepath.Join(s.dir, name)
	require.NoError(s.t, os.Mkdir(dir, 0o700))
	return &simNode{s: s, name: name, dir: dir, rows: new(memdisk.Dir), clock: &simClock{begin: time.Now(), rate: rate}, pause: new(simPause), applyPause: new(simPause), memoryPause: new(simPause)}
}

// start starts a process on the machine.
func (n *simNode) start() *simProc {
	s := n.s
	n.starts++
	p := &simProc{machine: n, dead: make(chan struct{}), done: make(chan struct{})}
	cfg := consensus.Config{
		Dir: n.dir, NodeID: n.name, Cluster: consensus.SimAddr(n.name).String(), Advertise: consensus.SimAddr(n.name).String(),
		Shards: simShards, SessionTTL: s.ttl, Memory: 1 << 30, MoveRate: 2 << 10, KeepValues: 15 * time.Minute, Clock: n.clock.read, Logger: s.logger(n.name),
	}
	if n.ttl != 0 {
		cfg.SessionTTL = n.ttl
	}
	for _, other := range s.founders() {
		if n != s.nodes[0] && n != other {
			cfg.Join = append(cfg.Join, consensus.SimAddr(other.name).String())
		}
	}
	var err error
	p.node, err = consensus.Open(cfg.In(consensus.World{
		Stable: 300 * time.Millisecond, Listen: s.net.Listen, Dial: s.net.Dial(n.name, p.dead),
		Store: func(l raft.LogStore) raft.LogStore { return simLog{l, n} },
		Votes: func(v raft.StableStore) raft.StableStore { return simVotes{v, n} },
	}))
	require.NoError(s.t, err)
	p.node.AfterApplies(n.applyPause.wait)
	p.node.AfterInstalls(func() { s.count("a snapshot is installed") })
	n.proc = p
	s.procs.Go(p.run)
	return p
}

func (p *simProc) run() {
	s := p.machine.s
	defer close(p.done)
	err := p.node.Enter(context.Background())
	if err == nil {
		keeper := p.node.Keeper()
		p.mu.Lock()
		p.plane = newPlane(p, keeper)
		p.mu.Unlock()
		err = p.node.Run(p.plane)
		keeper.Close()
	} else {
		_ = p.node.Stop(context.Background())
	}
	p.mu.Lock()
	p.ended = err
	p.mu.Unlock()
	if err != nil && !consensus.Killed(err) {
		s.logf("%s ended: %v", p.machine.name, err)
		s.count("a process ended by itself: " + err.Error())
		if errors.Is(err, raft.ErrLogNotFound) {
			s.failf("%s cannot start again: %v", p.machine.name, err)
		}
	}
}

// serving returns the data plane, or nil.
func (p *simProc) serving() *plane {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.plane
}

// hasEnded reports that the process ended by itself.
func (p *simProc) hasEnded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ended != nil
}

// kill ends the process. A zombie still serves clients until its session expires: no node can
// reach it, and another process may lock a copy of its directory.
func (p *simProc) kill(zombie bool) {
	s := p.machine.s
	p.machine.catchUp()
	if w := p.serving(); w != nil {
		w.detach(zombie)
	}
	close(p.dead)
	s.net.Reset(p.machine.name, "")
	if p.serving() == nil { // it may still be joining
		_ = p.node.Stop(context.Background())
	} else {
		p.node.Kill()
	}
	<-p.done
	if zombie {
		consensus.CopyLock(s.t, p.machine.dir)
	}
	p.machine.proc = nil
}

// stop ends it cleanly, as leasecached does. The server has its own time limit: without a
// majority, reporting quiet shards takes all of it.
func (p *simProc) stop() {
	p.shutDown()
	p.machine.proc = nil
}

func (p *simProc) shutDown() {
	within := func(d time.Duration, do func(context.Context)) {
		ctx, cancel := context.WithTimeout(context.Background(), d)
		defer cancel()
		do(ctx)
	}
	p.machine.catchUp()
	within(4*time.Second, p.node.Drain)
	if w := p.serving(); w != nil {
		within(2*time.Second, w.stop)
	}
	within(10*time.Second, func(ctx context.Context) {
		if err := p.node.Stop(ctx); err != nil {
			p.machine.s.failf("%s does not stop: %v", p.machine.name, err)
		}
	})
	<-p.done
}

// cutOff cuts a node off from the others, in one or both directions.
func (s *sim) cutOff(node string, in, out bool) {
	for _, other := range s.nodes {
		if other.name != node {
			if in {
				s.net.Cut(other.name, node, true)
			}
			if out {
				s.net.Cut(node, other.name, true)
			}
		}
	}
}

func (s *sim) heal() {
	for _, a := range s.nodes {
		for _, b := range s.nodes {
			s.net.Cut(a.name, b.name, false)
			s.net.Slow(a.name, b.name, 0)
		}
	}
}

// wait waits for a condition.
func (s *sim) wait(what string, limit time.Duration, ok func() bool) {
	begin := time.Now()
	for !ok() {
		if s.failed() {
			return
		}
		if time.Since(begin) > limit {
			s.failf("%s: not within %v", what, limit)
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	s.logf("%s after %v", what, time.Since(begin).Round(time.Millisecond))
}

func (n *simNode) String() string { return fmt.Sprintf("%s (life %d)", n.name, n.starts) }
