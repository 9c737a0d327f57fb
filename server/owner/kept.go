package owner

import (
	"errors"
	"math"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// kept describes values that the store has of a closed shard, from a move or from before a restart. Their versions are
// of a former epoch, so they are void when the shard opens, unless adoptKept finds that they have missed nothing.
type kept struct {
	epoch        shard.Epoch        // in which they were last served; 0: there are none
	floor        lease.Token        // older versions are void
	prefixFloors lease.PrefixFloors // for the rows, which are saved unread
	history      lease.History      // from before a restart; a move has it in its handover
	moved        bool
	batches      uint64 // of the move
	asked        int64  // the sender makes the next batch after this time
}

// coming is the newest move of a shard to this node that its owner has announced.
type coming struct {
	epoch shard.Epoch // in which the owner serves the shard
	at    int64       // when it first asked whether this node is ready
}

// floor returns the version below which the shard's items are void. The bucket is locked.
func (s *localShard) floor() lease.Token {
	switch {
	case s.open || s.moving:
		return s.table.Floor()
	case s.kept.epoch != 0:
		return s.kept.floor
	}
	return math.MaxUint64
}

// floorOf is floor for one key, with the flushes of its prefixes.
func (s *localShard) floorOf(key []byte) lease.Token {
	if s.open || s.moving {
		return max(s.floor(), s.table.PrefixFloors().Of(key))
	}
	return max(s.floor(), s.kept.prefixFloors.Of(key))
}

// adoptKept makes the kept values valid in a shard that opens, or drops them.
//
// Each start and each owner serves a shard in an epoch of its own, which the log grants once. So if the new epoch is the
// very next one, no other process has served it in between. Saved values are from the end of their
// epoch. Copied ones are not, and need the handover with the last changes:
//
//	1 A copies k=v0 to B. 2 A acknowledges an invalidation of k. 3 A dies, and B gets the next epoch.
func (s *localShard) adoptKept(st *Start) (adopted bool) {
	k := s.kept
	s.kept = kept{}
	// This node may have one batch more than the sender knows of. The handover names its keys.
	complete := !k.moved || st.Moved != nil && st.Moved.Batches > 0 && k.batches >= st.Moved.Batches
	if k.epoch == 0 || st.Epoch != k.epoch+1 || !complete {
		s.store.rows.Clear()
		return false
	}
	s.table.Keep(k.floor, k.prefixFloors)
	if st.Moved != nil {
		for _, key := range st.Moved.Changed {
			s.store.Delete(shard.Hash(key), key)
		}
	}
	return true
}

// DropOvertaken frees the kept values of the shards that have begun a later epoch without this node, by a map. They can
// never be adopted: their move was cancelled, or another node took over during a restart.
func (w *Owner) DropOvertaken(m *shard.Map, self string) {
	for i := range w.buckets {
		b := &w.buckets[i]
		b.mu.Lock()
		for _, s := range b.shards {
			if s.kept.epoch == 0 || b.mu.stopped {
				continue
			}
			if node, epoch, _ := m.Owner(s.id); epoch > s.kept.epoch && node.ID != self {
				s.overtaken = epoch
				w.dropKept(s)
				w.weigh(s)
			}
		}
		b.mu.Unlock()
	}
}

// dropKept makes the kept values of a closed shard void, and frees them. The bucket is locked.
func (w *Owner) dropKept(s *localShard) {
	if s.kept.epoch != 0 {
		w.sweepSoon(s.bucket)
	}
	s.kept = kept{}
	s.store.rows.Clear()
}

var (
	errOldBatch     = errors.New("the values belong to a move that has ended")
	errMissingBatch = errors.New("a batch of values is missing")
	errBadBatch     = errors.New("a batch of values is malformed")
)

// Expect prepares for the values of a shard that its owner serves in the given epoch. Call it before that owner
// learns that this node is ready. Without it, the TTLs in the first batch count from the start of the clock.
func (w *Owner) Expect(id shard.ID, at shard.Epoch) {
	now := w.clock()
	s := &w.shards[id]
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if at > s.coming.epoch {
		s.coming = coming{at, now}
	}
}

// Receive stores a batch of a Copy that the shard's owner makes in the given epoch. Batches have the numbers from 1 on, and
// one that is repeated is ignored. Without an error, false means that the batch should be sent again in a moment.
//
// The items get the last token of that epoch as their version, and clients see the former one. So they are above all that
// this node has of earlier tenures and failed moves, and below the next epoch.
//
// The times in a batch count from the moment when the sender made it, which this node does not know. It counts them from
// the last moment that was certainly earlier: when it took the batch before, or from Expect. The sender adds its own pause
// since the reply. So a value may expire early by the time of that reply, and never late. If the times counted from the arrival:
//
//	1 A makes a batch in which k has 8 s left. 2 B is paused for 2 s. 3 B takes the batch, and serves k for 8 s more.
func (w *Owner) Receive(id shard.ID, at shard.Epoch, number uint64, batch []byte) (taken bool, err error) {
	if w.tier.Busy() {
		return false, nil
	}
	now := w.clock()
	s := &w.shards[id]
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	switch {
	case s.bucket.mu.stopped:
		return false, ErrStopping
	case uint32(at) <= s.tokens.Epoch() || at < max(s.kept.epoch, s.overtaken):
		return false, errOldBatch
	case s.open || s.moving:
		return false, nil // this node lags behind: it has not closed its former tenure yet
	case at > s.kept.epoch:
		w.dropKept(s)
		s.kept = kept{epoch: at, floor: lease.FirstToken(uint32(at)+1) - 1, moved: true}
		w.weigh(s)
		if s.coming.epoch == at {
			s.kept.asked = s.coming.at
		}
	}
	switch {
	case number <= s.kept.batches:
		return true, nil
	case number > s.kept.batches+1:
		return false, errMissingBatch
	}
	w.counts.receivedBytes.Add(uint64(len(batch)))
	evictions := s.store.part.Evictions()
	w.lastBatch.Store(now)
	for len(batch) > 0 {
		var r record
		var ok bool
		batch, ok = r.read(batch, s.kept.asked)
		hash := shard.Hash(r.key)
		if !ok || w.shardOf(hash) != s {
			return false, errBadBatch
		}
		s.store.Delete(hash, r.key)
		r.CAS, r.Version, r.LastBump = r.Shown(), s.kept.floor, w.tags.Last()
		r.Stored += now - s.kept.asked
		r.roundStoredUp(now)
		switch {
		case r.deleted, r.expired(now):
		case s.store.restore(hash, &r, now, r.Fetched):
			w.counts.received.Add(1)
		default:
			w.lose(NoRoom, 1)
		}
	}
	if w.tier == nil { // otherwise they go there
		w.lose(NoRoom, int(s.store.part.Evictions()-evictions))
	}
	s.kept.batches, s.kept.asked = number, now
	w.balanceSoon() // so that the next batches find the room that other buckets have
	return true, nil
}
