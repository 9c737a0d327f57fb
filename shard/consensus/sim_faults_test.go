package consensus_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard/control"
)

// play runs clients with changing faults, and then heals everything: all shards must be served
// again.
func (s *sim) play() {
	for i := range 5 {
		s.client(i)
	}
	pace := s.chooseFaults()
	end := time.Now().Add(time.Duration(10+s.rng.IntN(8)) * time.Second)
	for time.Now().Before(end) && !s.failed() {
		s.sleep(pace)
		s.injectFault()
	}
	s.settle()
}

func (s *sim) sleep(d time.Duration) { time.Sleep(time.Duration(s.rng.Int64N(int64(d)))) }

// settle heals everything and waits until all shards are served.
func (s *sim) settle() {
	s.heal()
	for _, n := range s.nodes {
		n.pause.end()
		n.disk.heal()
		n.catchUp()
		n.memoryPause.end()
	}
	s.revive()
	s.logf("all faults end")
	for _, n := range s.nodes {
		if n.removed {
			s.wait(n.name+" is removed", 20*time.Second, func() bool {
				s.revive() // a node may just have ended because its disk was slow
				return s.removeNode(n, time.Second)
			})
			if !n.removed {
				s.restart(n)
			}
		}
	}
	s.wait("all shards are served again", 20*time.Second, func() bool {
		s.revive()
		return s.allServed()
	})
	for _, n := range s.nodes {
		if n.proc == nil {
			continue
		}
		n.proc.node.View(func(st *control.State) {
			if err := st.Check(); err != nil {
				s.failf("%s: %v", n, err)
			}
		})
	}
}

// revive starts all nodes that should run.
func (s *sim) revive() {
	for _, n := range s.nodes {
		if !n.removed && (!n.spare || n.starts > 0) && (n.proc == nil || n.proc.hasEnded()) {
			s.restart(n)
		}
	}
}

func (s *sim) restart(n *simNode) {
	if n.proc != nil {
		n.proc.kill(false)
	}
	s.logf("%s starts", n.name)
	n.start()
}

// injectFault injects or ends one fault.
func (s *sim) injectFault() {
	n := s.nodes[s.rng.IntN(len(s.nodes))]
	if n.proc == nil || n.proc.hasEnded() {
		if s.rng.IntN(2) == 0 && !n.removed {
			if n.starts == 0 {
				s.count("a node joins")
			}
			s.restart(n)
		}
		return
	}
	of := s.faults
	of[s.rng.IntN(len(of))](s, n)
}

// fault is a fault of a running node.
type fault func(*sim, *simNode)

var allFaults = map[string]fault{
	"cut off": cutOffFault, "no input": noInputFault, "no output": noOutputFault, "split": splitFault, "half split": halfSplitFault,
	"slow": slowFault, "reset": resetFault, "late": lateFault, "stepped": steppedFault, "stalled": stalledFault,
	"killed": killedFault, "zombie": zombieFault, "stopped": stoppedFault, "all stopped": allStoppedFault, "drained": drainedFault,
	"lagging": applyPauseFault, "lagging leader": pausedLeaderFault, "new leader": transferFault, "no memory": memoryFault,
	"slow disk": slowDiskFault, "slow disks": slowDisksFault, "stalled disks": stalledDisksFault,
	"compacted": compactedFault, "compacted 2": compactedFault, "removed": removedFault, // twice as likely
	"healed": healed, "healed 2": healed, "healed 3": healed, "healed 4": healed, // four times as likely
}

// faultsOf returns all faults in a fixed order.
func faultsOf() (all []fault) {
	for _, name := range slices.Sorted(maps.Keys(allFaults)) {
		all = append(all, allFaults[name])
	}
	return all
}

func cutOffFault(s *sim, n *simNode) {
	s.note("%s is cut off", n)
	s.cutOff(n.name, true, true)
}

func noInputFault(s *sim, n *simNode) {
	s.note("%s receives nothing", n)
	s.cutOff(n.name, true, false)
}

func noOutputFault(s *sim, n *simNode) {
	s.note("messages of %s do not arrive", n)
	s.cutOff(n.name, false, true)
}

func splitFault(s *sim, n *simNode) {
	other := s.another(n)
	s.note("%s and %s cannot reach each other", n, other)
	s.net.Cut(n.name, other.name, true)
	s.net.Cut(other.name, n.name, true)
}

func halfSplitFault(s *sim, n *simNode) {
	other := s.another(n)
	s.note("%s receives nothing from %s", n, other)
	s.net.Cut(other.name, n.name, true)
}

func slowFault(s *sim, n *simNode) {
	other := s.another(n)
	s.note("messages from %s to %s are slow", n, other)
	s.net.Slow(n.name, other.name, time.Duration(s.rng.IntN(400))*time.Millisecond)
}

func resetFault(s *sim, n *simNode) {
	s.note("connections of %s break", n)
	s.net.Reset(n.name, "")
}

// lateFault: replies to the node are late, such as renewals, and then it is cut off.
func lateFault(s *sim, n *simNode) {
	s.note("%s receives late, and is cut off", n)
	by := time.Duration(200+s.rng.IntN(1000)) * time.Millisecond
	for _, from := range s.nodes {
		s.net.Slow(from.name, n.name, by)
	}
	s.sleep(3 * time.Second)
	s.cutOff(n.name, true, true)
}

func steppedFault(s *sim, n *simNode) {
	by := time.Duration(s.rng.Int64N(int64(20 * time.Second)))
	if s.rng.IntN(2) == 0 {
		by = -by
	}
	s.note("the wall clock of %s is stepped", n)
	s.logf("by %v", by)
	n.clock.step(by)
}

func stalledFault(s *sim, n *simNode) {
	d := time.Duration(s.rng.Int64N(int64(5 * time.Second)))
	s.note("%s stalls", n)
	s.logf("for %v", d)
	s.stall(n, d)
}

func killedFault(s *sim, n *simNode) {
	s.note("%s is killed", n)
	n.proc.kill(false)
	s.mayRestart(n)
}

func zombieFault(s *sim, n *simNode) {
	s.note("%s becomes a zombie", n)
	n.proc.kill(true)
	s.mayRestart(n)
}

func stoppedFault(s *sim, n *simNode) {
	s.note("%s is stopped", n)
	n.proc.stop()
	s.mayRestart(n)
}

func drainedFault(s *sim, n *simNode) { s.drain(n) }

func healed(s *sim, _ *simNode) {
	s.logf("links and disks are healed")
	for _, n := range s.nodes {
		n.disk.heal()
	}
	s.heal()
}

func (s *sim) another(n *simNode) *simNode {
	for {
		if other := s.nodes[s.rng.IntN(len(s.nodes))]; other != n {
			return other
		}
	}
}

func (s *sim) mayRestart(n *simNode) {
	if s.rng.IntN(2) == 0 {
		s.restart(n)
	}
}

func (s *sim) note(format string, n ...*simNode) {
	a := make([]any, len(n))
	for i := range n {
		a[i] = n[i].name
	}
	s.logf(format, a...)
	for i := range a {
		a[i] = "a node"
	}
	s.count(fmt.Sprintf(format, a...))
}

// stall pauses a machine, except its clocks.
func (s *sim) stall(n *simNode, d time.Duration) {
	n.catchUp()
	n.pause.hold(d)
	s.cutOff(n.name, true, true)
	s.tasks.Go(func() {
		select {
		case <-time.After(d):
		case <-s.ended:
		}
		for _, other := range s.nodes {
			s.net.Cut(other.name, n.name, false)
			s.net.Cut(n.name, other.name, false)
		}
	})
}

// drain drains a node, and ends the drain after a while.
func (s *sim) drain(n *simNode) {
	s.note("%s is drained", n)
	p := n.proc
	s.tasks.Go(func() {
		for _, on := range []bool{true, false} {
			ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
			_, err := p.node.Propose(ctx, control.Drain{Node: n.name, On: on})
			cancel()
			if err == nil && on {
				s.count("a drain is committed")
			}
			select {
			case <-time.After(2 * time.Second):
			case <-s.ended:
			}
		}
	})
}
