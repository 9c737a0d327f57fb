package consensus_test

import (
	"context"
	"log/slog"
	"strconv"
	"sync"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/proof"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus"
)

// The values of a plane outside of its memory: on disk, in moves, and over restarts.

// savedValues are what a clean stop has left on a machine. Unlike leasecached, the simulation never deletes them, so every later
// start finds them again.
type savedValues struct {
	mark   consensus.Mark
	frames ownerlab.Frames
}

// newTier returns a tier in every fourth run, because evictions take time.
func (n *simNode) newTier() *disk.Tier {
	if n.s.seed%4 != 0 {
		return nil
	}
	n.rows = n.rows.Clone() // a zombie keeps the former ones
	return disk.New(disk.Options{Dir: n.rows, Size: 2 << 20, Memory: 64 << 10, Logger: slog.New(slog.DiscardHandler)})
}

func (w *plane) load() {
	n := w.p.machine
	if n.saved.frames != nil {
		require.NoError(n.s.t, w.p.node.Resume(n.saved.mark))
	}
	_, err := w.owner.Load(n.saved.frames.Reader(), 0, false)
	require.NoError(n.s.t, err)
}

func (w *plane) save() {
	mark, ok := w.p.node.Mark(w.owner.Quiet())
	if !ok {
		return
	}
	n := w.p.machine
	n.saved = savedValues{mark: mark}
	_, err := w.owner.Save(context.Background(), proof.Coverage{}, n.saved.frames.Write)
	require.NoError(n.s.t, err)
	w.p.node.KeepSession(mark)
}

func (w *plane) Copy(id shard.ID, at shard.Epoch) consensus.Values {
	if w.connected() && w.p.machine.s.bug != bugNoIntents { // a copy would restore the intents in the handover
		if c := w.owner.Copy(id, at); c != nil {
			return c
		}
	}
	return nil
}

func (w *plane) Expect(id shard.ID, at shard.Epoch) { w.owner.Expect(id, at) }

func (w *plane) Receive(id shard.ID, at shard.Epoch, number uint64, batch []byte) (bool, error) {
	return w.owner.Receive(id, at, number, batch)
}

// countKept counts a shard that has opened with a value.
func (w *plane) countKept(id shard.ID, moved bool) {
	hash, key := hashOf(simKeys[id][1])
	switch v, _ := w.owner.Inspect(w.mono(), hash, key); {
	case v.Found && moved:
		w.p.machine.s.count("a value has moved")
	case v.Found:
		w.p.machine.s.count("a value has outlived a restart")
	}
}

// evict pushes a value that was just stored out to the tier, by values that are deleted again.
func (w *plane) evict(id shard.ID) {
	var keys []string
	for i := 0; len(keys) < 18; i++ {
		if hash, key := hashOf(strconv.Itoa(i)); shard.OfHash(hash, simShards) == id {
			keys = append(keys, string(key))
			_, _ = w.owner.Put(w.read(), hash, key, lease.Set, lease.Item{Value: filler[:]})
		}
	}
	for _, key := range keys {
		_, _ = w.owner.Delete(w.read(), shard.Hash([]byte(key)), []byte(key))
	}
}

var filler [60 << 10]byte

// allStoppedFault stops all nodes at once, and starts most of them again.
func allStoppedFault(s *sim, _ *simNode) {
	s.note("all nodes are stopped")
	var stops sync.WaitGroup
	var stopped []*simNode
	for _, n := range s.nodes {
		if n.proc != nil && !n.proc.hasEnded() && !n.removed {
			stopped = append(stopped, n)
			stops.Go(n.proc.shutDown)
		}
	}
	stops.Wait()
	for _, n := range stopped {
		if n.proc = nil; s.rng.IntN(5) > 0 {
			s.restart(n)
		}
	}
}
