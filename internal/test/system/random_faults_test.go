package system

import (
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
)

// randomFaults causes faults of all kinds in random order, while the actors check what they read. At
// the end the network heals and every node must reply for every shard.
//
// LEASECACHE_COHERENCE=2m makes it last longer.
func (s *scenario) randomFaults(t *testing.T, lab *netlab.Lab) {
	seed, length := randomRun(t, 12*time.Second, 20*time.Second)
	rng := rand.New(rand.NewPCG(seed, 99))
	between := func(least, most int) time.Duration {
		return time.Duration(least+rng.IntN(most-least)) * time.Millisecond
	}
	for end := time.Now().Add(length); time.Now().Before(end) && !s.t.Failed(); {
		victim := rng.IntN(len(s.Nodes))
		switch rng.IntN(6) {
		case 0:
			s.w.count("kill")
			require.NoError(t, s.Nodes[victim].Kill())
			time.Sleep(between(0, 4500))
			s.Start(victim)
		case 1:
			s.w.count("stop")
			s.stopAfterFault(t, victim)
			time.Sleep(between(0, 500))
			s.Start(victim)
		case 2:
			s.w.count("pause")
			s.pause(t, victim)
			time.Sleep(between(2500, 4500))
			s.resume(t, victim)
		case 3:
			s.w.count("cut")
			for other := range s.Nodes {
				if other != victim && rng.IntN(4) > 0 {
					lab.Cut(victim, other)
				}
				if other != victim && rng.IntN(4) > 0 {
					lab.Cut(other, victim)
				}
			}
			time.Sleep(between(500, 6000))
			lab.Heal()
		case 4: // no node reaches another
			s.w.count("cut all")
			for other := range s.Nodes {
				lab.CutBoth(other, (other+1)%len(s.Nodes))
			}
			time.Sleep(between(2000, 5000))
			lab.Heal()
		case 5:
			s.w.count("kill all")
			for _, p := range s.Nodes {
				require.NoError(t, p.Signal(syscall.SIGKILL))
			}
			for i, p := range s.Nodes {
				_, err := p.Wait(process.StopTimeout)
				require.NoError(t, err)
				s.Spawn(i)
			}
			for i := range s.Nodes {
				s.AwaitReady(i)
			}
		}
		time.Sleep(between(0, 2500))
	}
	lab.Heal()
	for i := range s.Nodes {
		w := watchShards(s.Listen(i), all(faultShards), faultShards)
		w.awaitAll(t, all(faultShards), patience)
		w.end()
	}
	s.RestartResting()
	s.AwaitEven()
}

// stopAfterFault stops a node that may not reach a leader yet. Such a node cannot clear its notes, says so, and ends
// with exit code 1. No other failure is allowed.
func (s *scenario) stopAfterFault(t *testing.T, i int) {
	p := s.Nodes[i]
	require.NoError(t, p.Signal(syscall.SIGTERM))
	code, err := p.Wait(process.StopTimeout)
	require.NoError(t, err)
	if code != 0 {
		s.w.count("stop without a leader")
		require.Equal(t, 1, code, p.Log())
		require.Regexp(t, `msg=stopped\nleasecached: stop: clear the notes of shards without writers: `+
			`(no leader|the result is unknown|it was agreed on).*\s*$`, p.Log())
	}
}
