package lease

import "github.com/leasecache/leasecache/internal/reserved"

// Reason says why a fill was rejected. The letters are those of the protocol.
type Reason byte

const (
	Stored      Reason = 0
	Invalidated Reason = 'i' // the key was invalidated or changed since the grant
	Superseded  Reason = 's' // a newer lease was granted
	Quarantine  Reason = 'q' // a writer's intent is open, or the key lacks a proof
	OtherEpoch  Reason = 'o' // the shard changed owner, or its owner restarted
	TagBumped   Reason = 't' // one of its tags was bumped since, it was flushed, the history has changed, or it lacks a tag
	Unknown     Reason = 'u' // no such lease, or it was used already
	NotFenced   Reason = 'd' // in doubt, and the source was not fenced
)

// Fill stores a value if its token is the key's live lease, and the key was neither
// invalidated nor changed since the grant. item.Version is ignored: it becomes the token.
// fenced says that the source was fenced at the token, durably, before the value was read.
// It counts for the shard even if the fill is rejected; shardCleared reports that it ended
// the shard's doubt.
//
// err is the Store's: the fill was valid, but the value could not be stored.
//
// In every case the lease ends if it was the live one, before waiting readers get a
// reply (so a fill that is sent twice is rejected the second time).
func (t *Table) Fill(now int64, hash uint64, key []byte, token Token, item Item, fenced bool) (reason Reason, shardCleared bool, err error) {
	t.tick(now)
	if fenced && token <= t.tokens.Last() {
		shardCleared = t.Fence(now, token)
	}
	e := t.settled(now, key)
	reason = t.judge(now, e, key, token, item.Tags, fenced)
	if reason == Stored {
		item.Version, item.LastBump, item.Stored = token, e.lease.lastBump, now
		item.Filled = true
		err = t.store.Put(hash, key, item)
		t.stats.Filled++
		t.observer.Filled(now, key, token, PutResult{Tags: item.Tags, Flags: item.Flags, Expires: item.Expires, Err: err}, now-e.lease.granted)
	} else {
		t.stats.count(reason)
		t.observer.Rejected(now, key, token, item.Tags, reason)
		if (reason == Quarantine || reason == NotFenced) && e != nil && e.lease.token == token {
			t.joinTag(now, e, item.Tags)
		}
	}
	t.endLease(now, e, token)
	return reason, shardCleared, err
}

// judge is the fill rule. The exact reasons come first, in the order of the protocol.
// Which of the last three applies depends on what the entry still remembers.
func (t *Table) judge(now int64, e *entry, key []byte, token Token, tags []byte, fenced bool) Reason {
	switch {
	case token.Epoch() != t.Epoch():
		return OtherEpoch
	case t.quarantinedUntil(e, now) > now, t.tagWritten(now, tags), t.followed.Unproven(now, key):
		return Quarantine
	case token < t.history.Floor:
		return TagBumped
	case t.belowFloor(key, token), t.bumpedSince(e, token, tags), t.readBeforeFence(token, tags, fenced), t.followed.lacksTag(key, tags):
		return TagBumped
	case t.inDoubt(e), t.tagInDoubt(now, tags):
		// A fence below the newest doubt does not stop all writers of this key.
		return NotFenced
	case e == nil:
		return Unknown
	case token == e.lease.token:
		// Doubt belongs to the lease:
		// 1 R2 gets doubt lease T2 for k and reads the old row without a fence.
		// 2 R3 gets T3 for k2 of the same shard and fences it, which waits for W: W
		//   commits k; the shard's doubt ends.
		// 3 R2 fills k with T2: there is no doubt any more, but the value is old.
		if e.lease.doubt && !fenced {
			return NotFenced
		}
		if e.lease.refresh && t.lostAnnouncement(now, e) {
			return Invalidated
		}
		return Stored
	case token < e.void:
		return Invalidated
	case token < e.lease.token:
		return Superseded
	}
	return Unknown
}

// lostAnnouncement reports whether the key is an announcement of cached queries, and has no value. Its refresh would keep their values:
//
//	1 The follower gets the lease. 2 The announcement is evicted. 3 Wait finds none, and returns. 4 The fill brings the old values back.
func (t *Table) lostAnnouncement(now int64, e *entry) bool {
	if !reserved.IsAnnouncement(e.key) {
		return false
	}
	_, present := t.lookup(now, e.hash, e.key, false)
	return !present
}

// bumpedSince reports whether one of the tags was bumped since the grant, if the token is the key's
// lease. Of other leases the grant is not remembered; they are rejected for another reason.
func (t *Table) bumpedSince(e *entry, token Token, tags []byte) bool {
	return e != nil && e.lease.token == token && t.tags.rejects(e.lease.lastBump, tags)
}

// GiveBack releases a lease without a fill. It reports whether the token was the key's
// lease. It invalidates nothing.
func (t *Table) GiveBack(now int64, hash uint64, key []byte, token Token) bool {
	t.tick(now)
	e := t.settled(now, key)
	if e.leasedBy(token) {
		t.observer.Happened(now, key, EventReleased, token)
	}
	return t.endLease(now, e, token)
}

// Extend prolongs the lease of a load that needs more time. The lease then ends length nanoseconds from now (0 is the default), but at
// most five minutes after its grant. Extend returns the time left, or false if the token is not the key's lease any more: a lease that
// is void or was superseded stays so.
func (t *Table) Extend(now int64, key []byte, token Token, length int64) (left int64, ok bool) {
	t.tick(now)
	e := t.settled(now, key)
	if e == nil || token == 0 || e.lease.token != token || t.belowFloor(key, token) || token < t.history.Floor {
		return 0, false
	}
	if length <= 0 {
		length = t.limits.LeaseFor
	}
	e.lease.deadline = max(e.lease.deadline, min(now+length, e.lease.granted+longestLease))
	t.tidy(now, e)
	return e.lease.deadline - now, true
}

// endLease ends the key's lease if it has this token, and reconsiders the waiting
// readers.
func (t *Table) endLease(now int64, e *entry, token Token) bool {
	if !e.leasedBy(token) {
		return false
	}
	t.dropLease(e)
	t.reconsider(now, e)
	t.tidy(now, e)
	return true
}

// dropLease removes the lease of a key, without reconsidering its waiting readers.
func (t *Table) dropLease(e *entry) {
	e.lease = heldLease{}
	t.countLease(e, false)
}

// countLease keeps the number of live leases. One that has expired or was flushed stays in its entry, but does not count.
func (t *Table) countLease(e *entry, isLive bool) {
	switch {
	case isLive && !e.counted:
		t.stats.Leases++
	case !isLive && e.counted:
		t.stats.Leases--
	}
	e.counted = isLive
}
