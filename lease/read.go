package lease

import "github.com/leasecache/leasecache/internal/checksum"

// Kind is the kind of a reader's Answer.
type Kind uint8

const (
	// Hit carries the value; with Won the reader also got a lease to refresh it.
	Hit Kind = iota
	// Granted carries no value: the lease is the reader's.
	Granted
	// Busy says that another reader holds the lease, for at most For.
	Busy
	// UseSource says to read the source and not to fill: Refused, Unproven, or else Quarantined, InDoubt or both.
	UseSource
	// Empty answers a peek that found nothing.
	Empty
	// Unavailable says that the shard stopped being served while the reader waited.
	Unavailable
	// NotOwner says that the shard went to another owner while the reader waited, or
	// that no node may serve it at present.
	NotOwner
)

// Answer is the reply to a reader. For is in nanoseconds: how long the lease lasts,
// or how long at most the key stays unavailable.
type Answer struct {
	Kind        Kind
	Item        Item
	Token       Token
	For         int64
	Won         bool    // with Hit: Token is a lease to refresh the value
	Taken       bool    // with Hit: another reader holds that lease
	Stale       bool    // with Hit: the value was invalidated
	Near        bool    // with Hit: the reader may keep a copy
	Doubt       bool    // the lease was granted in doubt: fence the source at Token first
	Quarantined bool    // with UseSource: a writer's intent is open, or the whole shard is quarantined
	InDoubt     bool    // with UseSource: a former writer may still commit
	Unproven    bool    // with UseSource: see Followed; For is only a hint
	Refused     Refusal // with UseSource: the shard serves another history; For is only a hint
	Durable     bool    // with UseSource: the key takes no fills. Only the caller of a Table knows that
}

// Reader gets exactly one Answer, under the key's lock. Its methods must neither block
// nor call the Table, and must not keep the Answer or its slices.
type Reader interface {
	// Answer is called before Lease returns, unless Park was called.
	Answer(*Answer)
	// Park is called instead if the reader must wait for another reader's fill. It
	// returns the Reader that gets the Answer then; Cancel takes the same one.
	Park() Reader
}

// Read is a reader's request. Durations are in nanoseconds.
type Read struct {
	LeaseFor     int64  // requested length of a lease; 0 is the default
	Wait         int64  // how long to wait for another reader's fill; 0 is not at all
	RefreshBelow int64  // refresh early when less TTL is left; 0 is never
	Unusable     uint64 // the checksum.Of of a value that is dropped first; 0 is none
	Sign         uint64 // of the history of the reader's database; 0 is none
	MayChange    bool   // the reader may change the history of the shard
	AnyHistory   bool   // the key's value is no copy of a row, and outlives a change of history
	StaleOK      bool
	Peek         bool       // no lease, no waiting
	Inspects     bool       // an operator only looks, so no reader meets a doubt
	CanFence     bool       // this reader can fence the source
	By           string     // the reader, for the Observer
	Near         NearCopies // nil: the reader wants no copy. A parked one never gets one
}

// Get returns the value that plain commands see: present, fresh, and not hidden by
// an intent or a doubt of its key.
func (t *Table) Get(now int64, hash uint64, key []byte) (Item, bool) {
	t.tick(now)
	e := t.settled(now, key)
	if t.barred(e, key, now) {
		e.noteReader(now)
		return Item{}, false
	}
	it, ok := t.lookup(now, hash, key, true)
	return it, ok && it.StaleUntil == 0
}

// Plain reports that no rule concerns the key. Then Get and Lease return its item if that has a version of at least since, no
// tags, and is not stale; so the caller may read such an item from the store itself.
func (t *Table) Plain(now int64, key []byte) (since Token, ok bool) {
	return max(t.flushed, t.prefixFlushed), t.doubtBelow == 0 && now >= t.closedUntil && t.flushAt == 0 && t.find(key) == nil && !t.followed.Unproven(now, key)
}

// Lease replies to a read: at once, or later if another reader holds the lease and q
// allows to wait. It reports whether the read has changed the history of the shard.
func (t *Table) Lease(now int64, hash uint64, key []byte, q Read, r Reader) (newHistory bool) {
	t.tick(now)
	newHistory, refusal := t.Name(now, q.Sign, q.MayChange)
	if refusal != 0 {
		t.decided = Answer{Kind: UseSource, Refused: refusal, For: second}
		r.Answer(&t.decided)
		return false
	}
	e := t.settled(now, key)
	if q.Unusable != 0 {
		t.dropUnusable(now, hash, key, q.Unusable)
	}
	park := t.decide(now, e, hash, key, &q, &t.decided)
	// The number of a key's waiters is limited, because a fill answers them all while it holds the lock.
	if park && t.limits.Waiters > 0 && e.waiters.len() >= t.limits.Waiters {
		park = false
	}
	if !park {
		t.decided.Near = q.Near != nil && t.grantNear(now, hash, key, &q, &t.decided)
		r.Answer(&t.decided)
		return newHistory
	}
	// A reader waits only for a live lease, so there is an entry.
	if e.waiters == nil {
		e.waiters = &waiters{of: make(map[Reader]*waiter)}
	}
	e.waiters.add(r.Park(), q, now+q.Wait)
	t.stats.Parked++
	t.tidy(now, e)
	return newHistory
}

// dropUnusable removes a value as an eviction would. Unlike an invalidation it keeps the lease, so all readers that have rejected the value
// wait for one load.
func (t *Table) dropUnusable(now int64, hash uint64, key []byte, unusable uint64) {
	it, ok := t.lookup(now, hash, key, false)
	if ok && checksum.Of(it.Flags, it.Value) == unusable {
		t.store.Delete(hash, key)
		t.observer.Happened(now, key, EventDropped, it.Version)
	}
}

// Cancel removes a waiting reader whose client has disconnected. r is what its Park
// returned. Cancel reports whether the reader was still waiting; if so, it gets no
// Answer.
func (t *Table) Cancel(now int64, key []byte, r Reader) bool {
	e := t.find(key)
	if e == nil {
		return false
	}
	w := e.waiters.find(r)
	if w == nil {
		return false
	}
	t.dismiss(e, w)
	t.tidy(now, e)
	return true
}

// dismiss removes a waiting reader, which gets no answer by this.
func (t *Table) dismiss(e *entry, w *waiter) {
	e.waiters.remove(w)
	t.stats.Parked--
}

// decide applies the rules of a read, in order: the first that fits decides. It may grant a lease, and never replies to the reader. e
// may be nil.
//
// park is true if the reader must wait for the live lease of e. The answer is written
// to a, because most reads are hits, and copying the item would cost them more than
// the rules.
func (t *Table) decide(now int64, e *entry, hash uint64, key []byte, q *Read, a *Answer) (park bool) {
	if !t.serves(now, q.Sign) { // the history has changed while the reader waited
		*a = Answer{Kind: UseSource, Refused: RefusedFormer, For: second}
		return false
	}
	if until := t.quarantinedUntil(e, now); until > now {
		*a = Answer{Kind: UseSource, Quarantined: true, For: until - now, InDoubt: t.inDoubt(e)}
		return false
	}
	if t.followed.Unproven(now, key) {
		*a = Answer{Kind: UseSource, Unproven: true, For: second}
		return false
	}
	live := t.leaseLive(e, now) && e.lease.token > t.history.Floor
	if t.inDoubt(e) || t.showsUnfenced(q) {
		if !q.Inspects {
			e.noteReader(now)
		}
		switch {
		case q.Peek:
			*a = Answer{Kind: UseSource, InDoubt: true}
		case live:
			return t.busy(e, now, q, a)
		case q.CanFence:
			*a = t.grant(now, e, hash, key, q, true)
		default:
			*a = Answer{Kind: UseSource, InDoubt: true}
		}
		return false
	}
	it, ok := t.lookup(now, hash, key, true)
	ok = ok && (q.AnyHistory || !t.OfFormerHistory(&it))
	switch {
	case ok && (!it.stale() || q.StaleOK):
		t.hit(now, e, hash, key, q, &it, live, a)
	case q.Peek:
		*a = Answer{Kind: Empty}
	case live:
		return t.busy(e, now, q, a)
	default:
		*a = t.grant(now, e, hash, key, q, false)
	}
	return false
}

func (t *Table) hit(now int64, e *entry, hash uint64, key []byte, q *Read, it *Item, live bool, a *Answer) {
	var lease Answer
	stale := it.stale()
	wanted := stale || (q.RefreshBelow > 0 && it.Expires != 0 && it.Expires-now < q.RefreshBelow)
	won := wanted && !live && !q.Peek
	if won {
		lease = t.grant(now, e, hash, key, q, false)
		t.find(key).lease.refresh = true
	}
	a.Kind, a.Item, a.Stale = Hit, *it, stale
	a.Won, a.Token, a.For = won, lease.Token, lease.For
	a.Taken = live && (q.StaleOK || q.RefreshBelow > 0)
	a.Near, a.Doubt, a.Quarantined, a.InDoubt, a.Unproven = false, false, false, false, false
	a.Refused = 0
}

func (t *Table) busy(e *entry, now int64, q *Read, a *Answer) (park bool) {
	*a = Answer{Kind: Busy, For: e.lease.deadline - now}
	return q.Wait > 0
}

// grant gives the key's lease to a reader. It supersedes an expired lease.
func (t *Table) grant(now int64, e *entry, hash uint64, key []byte, q *Read, doubt bool) Answer {
	length := q.LeaseFor
	if length <= 0 {
		length = t.limits.LeaseFor
	}
	if doubt {
		// The fence may have to wait for writers before the load can begin.
		length = max(length, minDoubtLease)
	}
	if e == nil {
		e = t.addEntry(hash, key)
	}
	token := t.tokens.Next()
	if doubt && (token < t.doubtBelow || e.newestDoubt() >= token) {
		panic("lease: a doubt lease must be above every doubt of its key")
	}
	e.lease = heldLease{token: token, by: q.By, lastBump: t.tags.Last(), granted: now, deadline: now + length, doubt: doubt}
	t.leased.pushBack(e)
	t.stats.Granted++
	t.observer.Granted(now, key, token, q.By)
	t.makeRoom(now, e)
	t.tidy(now, e)
	return Answer{Kind: Granted, Token: token, For: length, Doubt: doubt}
}

// lookup returns the item of a key unless a tag or a flush voided it, or it
// is an expired stale copy. It removes such an item. mark says whether to mark the item as
// read; a writer does not.
func (t *Table) lookup(now int64, hash uint64, key []byte, mark bool) (it Item, ok bool) {
	if mark {
		it, ok = t.store.Get(hash, key, now)
	} else {
		it, ok = t.store.Peek(hash, key, now)
	}
	if ok && t.foundVoid(now, key, &it) {
		t.store.Delete(hash, key)
		return Item{}, false
	}
	return it, ok
}

// foundVoid is isVoid for a caller that then removes the item. It counts flushed items.
func (t *Table) foundVoid(now int64, key []byte, it *Item) bool {
	if t.Flushed(key, it.Version) {
		t.stats.Flushed++
	}
	return t.isVoid(now, key, it)
}

// isVoid reports whether no reader may see an item that the store still has.
func (t *Table) isVoid(now int64, key []byte, it *Item) bool {
	return t.belowFloor(key, it.Version) || (it.StaleUntil != 0 && now >= it.StaleUntil) || t.tags.Void(it)
}

// leaseLive reports whether a reader holds a lease that others should wait for. A flush
// ends that: the fill would be rejected.
func (t *Table) leaseLive(e *entry, now int64) bool {
	return e != nil && e.lease.token != 0 && now < e.lease.deadline && !t.belowFloor(e.key, e.lease.token)
}
