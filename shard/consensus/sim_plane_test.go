package consensus_test

import (
	"context"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus"
	"github.com/leasecache/leasecache/shard/control"
)

// plane is the data plane of a process: an owner.Owner, used like that of a server. It replaces
// clock.Session.Read and Host of package server.
type plane struct {
	p     *simProc
	owner owner.Caller
	cache *memory.Cache
	tier  *disk.Tier // may be nil

	mu       sync.Mutex // also over Owner.Extend and Lapse, as Server.ending
	session  shard.Session
	until    control.Deadline
	killed   bool // the process was killed
	detached bool // the agent calls it no more
	routed   uint64

	at [simShards]epochs // open shards; only the agent writes, under em
	em sync.Mutex
}

// epochs of a shard in one process.
type epochs struct{ now shard.Epoch } // 0: closed

func newPlane(p *simProc, k *consensus.Keeper) *plane {
	cache, err := memory.New(memory.Options{Bytes: 1 << 20, MaxItem: len(filler), MaxPartitions: 2})
	require.NoError(p.machine.s.t, err)
	w := &plane{p: p, cache: cache, tier: p.machine.newTier()}
	w.owner.Owner = owner.New(owner.Options{
		Keeper: p.machine.s.keeper(k), Cache: cache, Tier: w.tier, Limits: lease.DefaultLimits(), Clock: w.mono, Reading: w.read,
	})
	w.load()
	p.machine.s.addPlane(w)
	return w
}

func (w *plane) mono() int64 { return int64(w.p.machine.clock.read().Mono) }

// read reads the clock for a request.
func (w *plane) read() int64 {
	now := w.p.machine.clock.read()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.session != 0 && !w.until.Held(now) {
		w.owner.Suspend(w.session)
		w.session = 0
	}
	return int64(now.Mono)
}

// plane implements consensus.Host.
func (w *plane) Extend(id shard.Session, until control.Deadline) bool {
	if !w.connected() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch now := w.p.machine.clock.read(); w.p.machine.s.bug {
	case bugForever:
		until = control.Deadline{Mono: now.Mono + control.Mono(time.Hour), Wall: now.Wall + control.Wall(time.Hour)}
	case bugFromApply:
		until = control.Deadline{Mono: now.Mono + control.Mono(w.p.machine.s.ttl), Wall: now.Wall + control.Wall(w.p.machine.s.ttl)}
	case bugOwnTTL:
		until = control.Deadline{Mono: now.Mono + control.Mono(10*time.Second), Wall: now.Wall + control.Wall(10*time.Second)}
	}
	if !w.owner.Extend(id, int64(until.Mono)) {
		return false
	}
	w.session, w.until = id, until
	return true
}

// serveTooLong blocks the agent with the bugs that it would hide.
func (w *plane) serveTooLong() {
	for b := w.p.machine.s.bug; (b == bugFromApply || b == bugOwnTTL) && w.live() && !w.p.hasEnded(); {
		time.Sleep(time.Millisecond)
	}
}

func (w *plane) Suspend(id shard.Session) {
	if !w.connected() {
		return
	}
	w.serveTooLong()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.owner.Suspend(id)
	if w.session == id {
		w.session = 0
	}
	w.p.machine.s.count("a session is suspended")
}

func (w *plane) Lapse(id shard.Session) {
	if !w.connected() {
		return
	}
	w.serveTooLong()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.owner.Lapse(id)
	if w.session <= id {
		w.session = 0
	}
	w.em.Lock()
	defer w.em.Unlock()
	clear(w.at[:])
}

// Rest is for a clean stop.
func (w *plane) Rest(id shard.Session) []shard.ID {
	if !w.connected() {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	quiet := w.owner.Rest(id)
	if w.session <= id {
		w.session = 0
	}
	w.em.Lock()
	defer w.em.Unlock()
	clear(w.at[:])
	return quiet
}

// Leave hands a shard over.
func (w *plane) Leave(id shard.ID, e shard.Epoch) ([]byte, bool) {
	if !w.connected() {
		return nil, false
	}
	h, ok := w.owner.Leave(id, e)
	if !ok {
		return nil, false
	}
	switch w.p.machine.s.bug {
	case bugNoIntents:
		h.Writers = nil
	case bugOpensAgain:
		w.owner.Raise(id, e+1)
	}
	w.p.machine.s.count("a shard is handed over")
	if w.p.machine.s.bug != bugOpensAgain {
		w.set(id, 0)
	}
	if f := w.p.machine.s.onHandover; f != nil {
		f(w, id)
	}
	return h.Append(nil), true
}

func (w *plane) Open(id shard.ID, st control.Start, moved []byte) error {
	if !w.connected() {
		return nil
	}
	start := owner.Start{Epoch: st.Epoch, DoubtBelow: st.DoubtBelow, Closed: st.Closed, Noted: st.Noted}
	if moved != nil {
		left, err := lease.DecodeHandover(moved)
		if err != nil {
			w.p.machine.s.failf("%s receives an invalid handover: %v", w.p.machine, err)
			return err
		}
		start.Moved = left
		w.p.machine.s.count("a shard is taken over")
	}
	w.p.machine.s.opens(w, id, st.Epoch)
	w.set(id, st.Epoch)
	switch w.p.machine.s.bug {
	case bugNoDoubt:
		start.DoubtBelow = 0
	case bugNoClosure:
		start.Closed = 0
	}
	err := w.owner.Open(id, start)
	if err != nil {
		w.set(id, 0)
		return err
	}
	w.p.machine.s.opened(w, id, st.Epoch)
	w.countKept(id, moved != nil)
	if w.p.machine.memoryPause.active() {
		w.p.machine.s.count("a shard cannot be opened")
		w.owner.Close(id)
		w.set(id, 0)
		return errMemory
	}
	return nil
}

func (w *plane) Raise(id shard.ID, to shard.Epoch) {
	if !w.connected() {
		return
	}
	w.p.machine.s.opens(w, id, to)
	w.set(id, to)
	w.owner.Raise(id, to)
	w.p.machine.s.opened(w, id, to)
}

func (w *plane) Close(id shard.ID) {
	if !w.connected() {
		return
	}
	w.owner.Close(id)
	w.set(id, 0)
}

func (w *plane) Route(m shard.Map) {
	w.connected()
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.Version <= w.routed {
		w.p.machine.s.failf("%s receives map %d after %d", w.p.machine, m.Version, w.routed)
	}
	w.routed = m.Version
}

func (w *plane) Conversation() peer.Conversation { return noRequests{} }

// noRequests rejects forwarded requests; the simulation has none.
type noRequests struct{}

func (noRequests) Serve(_ peer.Request, r peer.Reply) { r.Fail("not served here") }
func (noRequests) Close()                             {}

func (w *plane) set(id shard.ID, to shard.Epoch) {
	w.em.Lock()
	defer w.em.Unlock()
	w.at[id].now = to
}

func (w *plane) epoch(id shard.ID) shard.Epoch {
	w.em.Lock()
	defer w.em.Unlock()
	return w.at[id].now
}

// connected is called first in each call of the agent. It blocks while the process is paused,
// and returns false for a zombie.
func (w *plane) connected() bool {
	w.p.machine.pause.wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.detached
}

// detach ends the agent's calls: the process was killed, or is a zombie.
func (w *plane) detach(zombie bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.detached, w.killed = true, !zombie
}

func (w *plane) stop(ctx context.Context) {
	if err := w.owner.Stop(ctx); err != nil {
		w.p.machine.s.logf("%s: %v", w.p.machine, err)
	}
	w.save()
}

// end frees the memory, after everything else has ended.
func (w *plane) end() {
	_ = w.owner.Stop(context.Background())
	if w.tier != nil {
		w.tier.Close(context.Background())
	}
	if w.owner.Counts().DiskHits > 0 {
		w.p.machine.s.count("a node has hits on disk")
	}
	_ = w.cache.Close()
}

// reachable reports whether clients can reach the process.
func (w *plane) reachable() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.killed
}

func (w *plane) NearCopiesLeft(shard.ID) time.Duration { return 0 }
