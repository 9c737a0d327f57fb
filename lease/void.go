package lease

// Invalidate makes the key's value void and ends its lease. With keepStale > 0
// (nanoseconds) the value stays for readers that accept stale ones, at most
// until its own expiry. The token returned is above every lease voided.
func (t *Table) Invalidate(now int64, hash uint64, key []byte, keepStale int64) Token {
	t.tick(now)
	e := t.settled(now, key)
	t.dropValue(now, e, hash, key, keepStale)
	t.stats.Invalidated++
	t.observer.Happened(now, key, EventInvalidated, 0)
	return t.void(now, e)
}

// dropValue removes a value, or turns it into a stale copy if keepStale and the key's
// state allow that.
func (t *Table) dropValue(now int64, e *entry, hash uint64, key []byte, keepStale int64) {
	if keepStale > 0 && !t.inDoubt(e) && !t.barred(e, key, now) {
		if it, ok := t.store.Peek(hash, key, now); ok && !t.foundVoid(now, key, &it) {
			it.StaleUntil = now + keepStale
			if it.Expires != 0 {
				it.StaleUntil = min(it.StaleUntil, it.Expires)
			}
			t.store.Update(hash, key, it)
			return
		}
	}
	t.store.Delete(hash, key)
}

// void ends the key's lease after an event of the key, and reconsiders the waiting
// readers: the first of them gets a new lease.
func (t *Table) void(now int64, e *entry) Token {
	token := t.tokens.Next()
	if e == nil {
		return token
	}
	t.voidLease(now, e, token)
	t.reconsider(now, e)
	t.tidy(now, e)
	return token
}

// voidLease ends the key's lease and remembers the token of the event for Linger, for
// the reason of a late fill's rejection.
func (t *Table) voidLease(now int64, e *entry, token Token) {
	if e.lease.token == 0 && e.void == 0 {
		return
	}
	if e.lease.token != 0 {
		t.observer.Happened(now, e.key, EventVoided, e.lease.token)
	}
	e.void, e.voidUntil = token, now+t.limits.Linger
	t.dropLease(e)
}

// Mode is the condition of a plain store.
type Mode uint8

const (
	Set     Mode = iota // always
	Add                 // if the key has no value
	Replace             // if it has one
)

// Put is a plain store: it acts as memcached does and voids the key's lease.
// While the key is quarantined or has a doubt of its own, or if a follower's rule names it, it stores nothing and only
// invalidates. item.Version is ignored: it becomes the token returned, 0 if
// nothing was stored.
//
// err is the Store's. Then the old value is removed, and the lease is void.
func (t *Table) Put(now int64, hash uint64, key []byte, mode Mode, item Item) (Token, error) {
	t.tick(now)
	e := t.settled(now, key)
	if t.barred(e, key, now) || t.undoesStore(now, key) {
		// The client has probably changed the source, so the value that an intent hides must not be restored.
		t.store.Delete(hash, key)
		t.observer.Happened(now, key, EventInvalidated, 0)
		t.void(now, e)
		return 0, nil
	}
	if mode != Set {
		it, ok := t.lookup(now, hash, key, false)
		if present := ok && it.StaleUntil == 0; present != (mode == Replace) {
			return 0, nil
		}
	}
	item.Version, item.LastBump, item.Stored = t.tokens.Next(), t.tags.Last(), now
	item.Continues = mode == Replace
	err := t.store.Put(hash, key, item)
	t.observer.Stored(now, key, PutResult{Expires: item.Expires, Err: err})
	if e != nil {
		t.voidLease(now, e, item.Version)
		t.reconsider(now, e)
		t.tidy(now, e)
	}
	return item.Version, err
}

// Delete is memcached's delete: it reports whether there was a value. In any case it voids
// the key's lease, and removes a stale copy.
func (t *Table) Delete(now int64, hash uint64, key []byte) bool {
	t.tick(now)
	e := t.settled(now, key)
	it, ok := t.lookup(now, hash, key, false)
	found := ok && it.StaleUntil == 0 && !t.barred(e, key, now)
	t.store.Delete(hash, key)
	t.observer.Happened(now, key, EventDeleted, 0)
	t.void(now, e)
	return found
}

// VoidLease is Delete for a key whose value stays.
func (t *Table) VoidLease(now int64, key []byte) {
	t.tick(now)
	t.void(now, t.settled(now, key))
}

// Touch gives a value a new expiry (0 is never), and counts as a read. It voids the key's lease only if
// the expiry is in the past.
func (t *Table) Touch(now int64, hash uint64, key []byte, expires int64) bool {
	it, ok := t.Get(now, hash, key)
	if ok {
		it.Expires, it.Fetched = expires, true
		ok = t.store.Update(hash, key, it)
	}
	t.afterTouch(now, hash, key, expires, ok)
	return ok
}

// afterTouch makes sure that no value outlives a new expiry because the command could not see it. found says whether
// the command has changed a value. Clients use an expiry in the past to delete a key, so that also voids the lease and
// a stale copy. Schedule, without this:
//
//	1 W1's intent hides v0. 2 W2 commits v1 and sends `touch k -1`: not found. 3 W1 rolls back and restores v0.
func (t *Table) afterTouch(now int64, hash uint64, key []byte, expires int64, found bool) {
	e, deletes := t.find(key), expires != 0 && expires <= now
	if !found && (deletes || t.barred(e, key, now)) {
		t.store.Delete(hash, key)
	}
	if deletes && e != nil {
		t.void(now, e)
	}
}

// Flush voids every item of the shard, now or at a later time. Intents and doubts stay.
// A flush replaces an earlier one that is still pending.
func (t *Table) Flush(now, at int64) {
	t.tick(now)
	if at > now {
		t.flushAt = at
		return
	}
	t.flush(now)
}

// DropAll voids every item of the shard. Unlike Flush, it leaves a delayed flush pending.
func (t *Table) DropAll(now int64) {
	t.tick(now)
	t.voidAll(now)
}

// flush flushes the shard now, in place of a delayed flush.
func (t *Table) flush(now int64) {
	t.flushAt = 0
	t.voidAll(now)
}

// voidAll voids values and leases, and reconsiders all waiting readers.
func (t *Table) voidAll(now int64) {
	t.flushed = t.tokens.Next()
	t.reconsiderAll(now)
}
