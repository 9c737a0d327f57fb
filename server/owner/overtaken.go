package owner

import (
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/storage/memory"
)

// A plain store has no token that could show its age, and it may wait inside a node: for memory, for a move, or behind another request.
//
//	1 `set k old` waits, and its client gives up. 2 The row changes, and another client's `delete k` is acknowledged.
//	3 The set is executed, and the old value is back.
//
// So each bucket remembers the times of its recent changes. A store that another client has overtaken fails. It removes the
// key's value, which may be older still, unless it is an add.

// ErrOvertaken is the result of such a store.
var ErrOvertaken = errors.New("not stored: the key may have changed while the request waited")

// Sender describes the client of a Caller's current request.
type Sender struct {
	Conn uint64 // identifies its connection in the cluster; 0 is unknown

	Waited    bool
	Since     int64 // when the wait began
	ForMemory bool  // unlike other waits, this one can outlast a whole move of the shard

	// Resent marks a delete that another node sends again after a broken connection. Since is then the time of its first attempt.
	Resent bool
}

// concurrentStores is the time within which two stores may take effect in either order.
const concurrentStores = int64(100 * time.Millisecond)

// lastChange has the times of the last changes of something, so that each connection can leave out its own.
type lastChange struct {
	conn   uint64
	at     int64
	others int64 // the last change by any other connection
}

func (c *lastChange) merge(next lastChange) {
	if next.at >= c.at {
		*c, next = next, *c
	}
	c.others = max(c.others, next.notBy(c.conn))
}

// notBy returns the time of the last change that a connection has not made itself, or 0.
func (c *lastChange) notBy(conn uint64) int64 {
	if conn == c.conn {
		return c.others
	}
	return c.at
}

// changeSlot is shared by many keys. It knows the last one that has changed, and sums up those that it has displaced.
type changeSlot struct {
	hash           uint64
	key, displaced lastChange
}

func (s *changeSlot) note(now int64, hash, conn uint64) {
	if s.hash != hash {
		s.displaced.merge(s.key)
		s.hash, s.key = hash, lastChange{}
	}
	s.key.merge(lastChange{conn: conn, at: now})
}

// changedAfter reports whether another connection has changed a key after a time.
func (s *changeSlot) changedAfter(at int64, hash, conn uint64) (surely, maybe bool) {
	at = max(at, 0) // an empty slot has the time 0
	surely = s.hash == hash && s.key.notBy(conn) > at
	return surely, surely || s.displaced.notBy(conn) > at
}

// recentChanges belongs to a bucket. The low bits of a hash select the shard, so the high bits select the slot.
type recentChanges struct {
	removals [512]changeSlot
	stores   [128]changeSlot // of whole values, without a lease
}

func (r *recentChanges) removal(hash uint64) *changeSlot { return &r.removals[hash>>55] }
func (r *recentChanges) store(hash uint64) *changeSlot   { return &r.stores[hash>>57] }

func (w *Caller) noteRemoval(s *localShard, now int64, hash uint64) {
	s.bucket.changes.removal(hash).note(now, hash, w.Sender.Conn)
}

func (w *Caller) noteStore(s *localShard, now int64, hash uint64) {
	s.bucket.changes.store(hash).note(now, hash, w.Sender.Conn)
}

func (w *Caller) changeAt(now int64) lastChange { return lastChange{conn: w.Sender.Conn, at: now} }

// noteExpiry counts an expiry in the past as a removal.
func (w *Caller) noteExpiry(s *localShard, now int64, hash uint64, expires int64) {
	if expired(now, expires) {
		w.noteRemoval(s, now, hash)
	}
}

func expired(now, expires int64) bool { return expires != 0 && expires <= now }

// overtaken reports whether another client has removed a key while the current store waited. The bucket is locked.
//
// After a wait for memory, which can outlast its client by far, a doubt or another client's store counts too. Other waits
// are short, but one of them delays a whole pipeline, in which many keys share a slot with some unrelated delete.
func (w *Caller) overtaken(s *localShard, now int64, hash uint64, key []byte) bool {
	by := &w.Sender
	if !by.Waited {
		return false
	}
	removed, maybeRemoved := s.bucket.changes.removal(hash).changedAfter(by.Since, hash, by.Conn)
	flushed := w.flushes.after(by.Since, key, by.Conn) || s.repeated.after(by.Since, key, by.Conn)
	if removed || flushed && !s.isDurable(key) {
		return true
	}
	moved := s.opened > by.Since // the former owner had the times
	return by.ForMemory && (moved || maybeRemoved || w.replaced(s, now, hash, key))
}

// replaced reports whether another client stored the key meanwhile. Stores are too frequent for the slots, so the
// time of the value decides a doubt.
func (w *Caller) replaced(s *localShard, now int64, hash uint64, key []byte) bool {
	after := w.Sender.Since + concurrentStores
	surely, maybe := s.bucket.changes.store(hash).changedAfter(after, hash, w.Sender.Conn)
	if maybe && !surely {
		it, found := s.store.part.Peek(hash, key, now)
		return found && it.Stored+memory.TimeStep > after
	}
	return surely
}

// outlivesDelete reports whether a key has a plain value that may be newer than the first attempt of a resent delete:
//
//	1 A's delete of its lock is executed, and the reply is lost. 2 B takes the lock. 3 The delete is resent. 4 C takes it too.
//
// The time of a value is coarse. Where it cannot decide, the slot of the key's last store mostly can. The bucket is locked.
func (w *Caller) outlivesDelete(s *localShard, now int64, hash uint64, key []byte) bool {
	sent := w.Sender.Since
	stored, found := s.store.part.Peek(hash, key, now)
	value := fromMemory(&stored)
	switch {
	case !found, !value.Plain(), stored.Stored+memory.TimeStep <= sent:
		return false
	case stored.Stored > sent, s.opened > sent:
		return true
	}
	slot := s.bucket.changes.store(hash)
	if slot.hash == hash {
		return slot.key.notBy(w.Sender.Conn) > sent
	}
	return slot.displaced.notBy(w.Sender.Conn) > sent
}

// removeOvertaken deletes a key in place of a store that a later change has overtaken. The key counts as removed, for the client's
// further stores of the same wait.
func (w *Caller) removeOvertaken(s *localShard, now int64, hash uint64, key []byte) {
	s.table.Delete(now, hash, key)
	s.bucket.changes.removal(hash).note(w.Sender.Since+1, hash, 0)
}
