package owner

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/shard"
)

// The commands on durable keys use a second table of their shard, with the same tokens. Doubts, tags, flushes, eviction
// and the precautions of suspended.go all concern the first one, so they spare these keys without a rule.

// durableShard exists from the cluster's first declaration on.
type durableShard struct {
	*durable.Shard
	table     *lease.Table
	unadopted bool // the cache may have values of durable keys; see adopt.go
}

// durableState is the part of an Owner for durable keys.
type durableState struct {
	store    atomic.Pointer[durable.Store]
	create   func() *durable.Store // once
	adopting atomic.Bool
	failure  atomic.Pointer[error] // of the last adoption
	refused  refusedLeases
}

// Durable returns the durable values, or nil before the first UseDurable.
func (w *Owner) Durable() *durable.Store { return w.durable.store.Load() }

// UseDurable is Durable for the control plane. A node without declarations does not pay for them.
func (w *Owner) UseDurable() *durable.Store { return w.durable.create() }

func (w *Owner) newDurable(node durable.Node, limits lease.Limits) *durable.Store {
	store := durable.New(durable.Config{
		Shards: len(w.shards), Clock: w.clock, Node: node,
		Lock:   func(id shard.ID) sync.Locker { return &w.shards[id].bucket.mu },
		Serves: func(id shard.ID, now int64) bool { return w.shards[id].checkGate(now) == nil },
	})
	w.eachShard(func(s *localShard) {
		s.durable = &durableShard{Shard: store.Shard(s.id)}
		s.durable.table = lease.New(s.tokens, s.durable.Shard, w.tags, limits, lease.Start{})
		s.durable.table.Observe(&s.bucket.events)
	})
	w.durable.store.Store(store)
	return store
}

// eachShard calls f for every shard, under its lock.
func (w *Owner) eachShard(f func(*localShard)) {
	_ = w.visitShards(nil, func(s *localShard) error {
		f(s)
		return nil
	})
}

func (s *localShard) isDurable(key []byte) bool { return s.durable != nil && s.durable.Covers(key) }

// lockKey locks the shard of a key for a command. For a durable key, it returns errMoving until this node owns the shard's durable
// values too, because a change would reach no backup before that.
func (w *Owner) lockKey(now int64, hash uint64, key []byte) (*localShard, error) {
	s, err := w.lock(now, hash)
	switch {
	case err != nil || !s.isDurable(key):
		return s, err
	case s.durable.Owned():
		err = s.durable.AdmitRead(key)
	case s.durable.Offline():
		err = durable.ErrAway
	default:
		err = errMoving
	}
	return s.unlockAfter(err)
}

// unlockAfter returns the locked shard, or else unlocks it and returns err.
func (s *localShard) unlockAfter(err error) (*localShard, error) {
	if err != nil {
		s.bucket.mu.Unlock()
		return nil, err
	}
	return s, nil
}

// lockToWrite is lockForEvents for a command that may change a durable value.
func (w *Caller) lockToWrite(needsValue bool, now int64, hash uint64, key []byte) (*localShard, error) {
	s, err := w.lockForEvents(needsValue, now, hash, key)
	if err != nil || !s.isDurable(key) {
		return s, err
	}
	return s.unlockAfter(s.durable.AdmitChange())
}

// admitTouch returns an error if a durable key may not get a new expiry time now. slides says that the command is a read.
func (s *localShard) admitTouch(now int64, key []byte, expires int64, slides bool) error {
	switch {
	case !s.isDurable(key):
		return nil
	case slides:
		return s.durable.AdmitSlide(key, now, expires)
	}
	return s.durable.AdmitWrite()
}

// tableOf returns the table for a plain command. A value that cannot be adopted stays an ordinary one.
func (s *localShard) tableOf(now int64, hash uint64, key []byte) *lease.Table {
	if s.isDurable(key) && s.adoptValue(now, hash, key) == nil {
		return s.durable.table
	}
	return s.table
}

// finish is unlock for a command whose reply shows the state of a key.
func (w *Caller) finish(s *localShard, key []byte) {
	if s.isDurable(key) {
		s.durable.EndCommand()
		w.backups.AddKey(s.durable.Shard, key)
		s.item = lease.Item{} // it would keep the value's whole page in memory
		s.durable.table.ReleaseValue()
	}
	w.unlock(s)
}

// AwaitsBackups reports whether a command since the last TakeBackups has met a change that a disk or a backup lacks.
func (w *Caller) AwaitsBackups() bool { return len(w.backups) > 0 }

// TakeBackups returns the wait of the commands since its last call.
func (w *Caller) TakeBackups() (wait durable.Wait) {
	wait, w.backups = w.backups, nil
	return wait
}

// invalidateDurable is the part of ld and lc for a durable key.
func (w *Caller) invalidateDurable(s *localShard, hash uint64, key []byte) {
	if s.isDurable(key) && !w.OnlyRows {
		s.durable.Delete(hash, key)
	}
}

// deleteUnlessNewer is a repeated delete of a durable key. It spares a value that set or add has stored since the first attempt, and
// so takes effect at most once.
func (s *localShard) deleteUnlessNewer(now, sent int64, hash uint64, key []byte) bool {
	it, found := s.durable.Peek(hash, key, now)
	return found && it.Stored <= sent && s.durable.table.Delete(now, hash, key)
}

// flushDurable deletes the keys with a prefix that lies within a declaration. The shard is served.
func (w *Caller) flushDurable(s *localShard, prefix string) error {
	switch {
	case w.OnlyRows, !s.isDurable([]byte(prefix)), w.Flushed != nil && w.Flushed(s.id):
	case !s.durable.Owned():
		return errMoving
	case s.durable.AdmitChange() != nil:
		return unavailable("%w", durable.ErrDisk)
	default:
		s.durable.DeletePrefix(prefix)
		w.backups.AddShard(s.durable.Shard)
	}
	return nil
}

// addDurable adds the durable keys of a group from a position up to Next. It moves Next back if they are too many.
func (p *pager) addDurable(b *bucket, from Position) {
	group := Position(from.group()) << 32
	most := (p.limit + 1) / ((len(p.w.shards) + groups - 1) / groups) // of each shard, so that they fill a page together
	for id := from.group(); id < len(p.w.shards); id += groups {
		b.mu.Lock()
		if s := &p.w.shards[id]; s.open {
			next, seen := s.durable.Walk(p.prefix, durable.Place(from-group), durable.Place(p.Next-group), max(most, 64), p.now,
				func(at durable.Place, key []byte, it lease.Item) {
					described := Describe(p.now, bytes.Clone(key), &it)
					described.Position, described.Durable = group+Position(at), true
					p.Keys = append(p.Keys, described)
				})
			p.Next = group + Position(next)
			p.steps += seen / 16
		}
		b.mu.Unlock()
	}
}

func (s *localShard) lookDurable(now int64, key []byte) (lease.Item, bool) {
	if !s.open || !s.isDurable(key) {
		return lease.Item{}, false
	}
	return s.durable.Look(key, now)
}
