package lease

import "errors"

// IntentKind says what stops the writer of an expired intent.
type IntentKind uint8

const (
	// Fenced: the writer checks the fence in its transaction. An expired intent
	// becomes a doubt.
	Fenced IntentKind = iota
	// Bounded: the source ends the writer's transaction before the intent expires.
	// An expired intent is simply removed.
	Bounded
)

func (k IntentKind) String() string {
	if k == Bounded {
		return "bounded"
	}
	return "fenced"
}

type intent struct {
	token    Token
	length   int64
	deadline int64
	nonce    string
	by       string // the writer, for people; a handover leaves it out
	kind     IntentKind
	ofTag    bool // it is on a tag, and the key has joined it; see joinTag
}

var (
	// ErrFull: the shard has no memory for another intent; the key has not changed.
	ErrFull = errors.New("too many write intents are open in this shard")
	// ErrNonce: the nonce belongs to an open intent with other flags.
	ErrNonce = errors.New("nonce belongs to an intent with other flags")
)

// Begin opens a write intent for length nanoseconds (0 is the default) and
// returns its token and the time left. With the nonce of an open intent of the key
// it returns that intent. A key may have several open intents. by names the writer, and may be empty.
//
// The intent is added before the lease is voided. In the other order:
//
//	1 R1 waits for k. 2 W begins: the void grants R1 lease T8; the intent T9 is added.
//	3 R1 reads the old row. 4 W commits and ends the intent: k opens.
//	5 R1 fills with T8, the live lease: the old value stays for ever.
func (t *Table) Begin(now int64, hash uint64, key []byte, kind IntentKind, length int64, nonce []byte, by string) (Token, int64, error) {
	t.tick(now)
	if length <= 0 {
		length = t.limits.IntentFor
	}
	e := t.settled(now, key)
	if e != nil && len(nonce) > 0 {
		for i := range e.intents {
			if in := &e.intents[i]; in.nonce == string(nonce) {
				if in.kind != kind || in.length != length {
					return 0, 0, ErrNonce
				}
				return in.token, in.deadline - now, nil
			}
		}
	}
	if !t.hasRoom(t.intents, t.limits.Intents) {
		return 0, 0, ErrFull
	}
	if e == nil {
		e = t.addEntry(hash, key)
	}
	token := t.tokens.Next()
	e.intents = append(e.intents, intent{token: token, kind: kind, length: length, deadline: now + length, nonce: string(nonce), by: by})
	t.countIntent(kind, 1)
	t.stats.IntentsBegun++
	t.observer.Happened(now, key, EventIntent, token)
	t.voidLease(now, e, token)
	t.hide(now, e)
	t.reconsider(now, e)
	t.tidy(now, e)
	return token, length, nil
}

// hide keeps the value of a key whose first intent begins, for Restore. Nobody sees it, as the key is
// barred. With another intent or a doubt, the value is gone:
//
//	1 W1 and W2 begin. 2 W2 commits v1. 3 W1 rolls back: the hidden v0 would be old.
func (t *Table) hide(now int64, e *entry) {
	e.hidden = 0
	if len(e.intents) == 1 && !t.inDoubt(e) && now >= t.closedUntil {
		if it, ok := t.store.Peek(e.hash, e.key, now); ok && !it.stale() && !t.isVoid(now, e.key, &it) {
			e.hidden = it.Version
			return
		}
	}
	t.store.Delete(e.hash, e.key)
}

// dropHidden removes the hidden value when its intent ends without a certain rollback.
func (t *Table) dropHidden(e *entry) {
	if e.hidden != 0 {
		e.hidden = 0
		t.store.Delete(e.hash, e.key)
	}
}

// Outcome is the result of ending an intent.
type Outcome uint8

const (
	// Ended: the intent was open and has ended.
	Ended Outcome = iota
	// EndedLate: it had expired; its doubt is removed, and the key's lease is void.
	EndedLate
	// NotKnown: no such intent here; the key was invalidated.
	NotKnown
)

// Ends names an intent by its token or, for a writer that never received that, by its nonce.
//
// Restore is for a writer whose transaction was rolled back for certain: the value from before the
// intent is visible again, if nothing else has happened to the key since and the epoch is the same. It
// has no effect on an intent that has expired.
type Ends struct {
	Token   Token // 0: by the nonce
	Nonce   []byte
	Restore bool
	Aborted bool // only for the Observer
}

func (by *Ends) event() EventKind {
	if by.Aborted {
		return EventAborted
	}
	return EventCommitted
}

// End ends a write intent, committed or rolled back. The key opens when no intent and no doubt is left.
// An open intent takes precedence over an expired one with the same nonce. An empty nonce matches no
// intent, not even one that was begun without a nonce.
func (t *Table) End(now int64, hash uint64, key []byte, by Ends) Outcome {
	same := func(in *intent) bool { return in.token == by.Token }
	if by.Token == 0 {
		same = func(in *intent) bool { return len(by.Nonce) > 0 && in.nonce == string(by.Nonce) }
	}
	t.tick(now)
	e := t.settled(now, key)
	if e != nil {
		for i := range e.intents {
			if same(&e.intents[i]) {
				if !by.Restore || e.intents[i].token.Epoch() != t.Epoch() {
					t.dropHidden(e)
				}
				e.hidden = 0
				t.observer.Happened(now, key, by.event(), e.intents[i].token)
				t.countIntent(e.intents[i].kind, -1)
				e.intents = append(e.intents[:i], e.intents[i+1:]...)
				t.tidy(now, e)
				return Ended
			}
		}
		if t.dropDoubt(e, same) {
			t.observer.Happened(now, key, by.event(), by.Token)
			t.voidLease(now, e, t.tokens.Next())
			t.reconsider(now, e)
			t.tidy(now, e)
			return EndedLate
		}
	}
	t.store.Delete(hash, key)
	t.observer.Happened(now, key, EventInvalidated, 0)
	t.void(now, e)
	return NotKnown
}

func (t *Table) countIntent(kind IntentKind, n int) {
	t.intents += n
	t.countBorrowed()
	if kind == Bounded {
		t.stats.Bounded += n
	}
}

// expireIntents removes the intents that are past their deadline. A fenced one becomes
// a doubt.
func (t *Table) expireIntents(now int64, e *entry) {
	open := e.intents[:0]
	for _, in := range e.intents {
		if now < in.deadline {
			open = append(open, in)
			continue
		}
		t.dropHidden(e)
		t.countIntent(in.kind, -1)
		t.stats.IntentsRunOut++
		if in.kind == Fenced {
			t.observer.Happened(now, e.key, EventDoubt, in.token)
			t.addDoubt(now, e, in)
		} else {
			t.observer.Happened(now, e.key, EventExpired, in.token)
		}
	}
	clear(e.intents[len(open):])
	e.intents = open
	if len(open) == 0 && len(e.doubts) > 0 {
		e.intents = nil // a doubt may last long, and its budget has no room for the empty array
	}
}

// quarantinedUntil returns when the last open intent expires or the shard's closure
// ends, whichever is later. It is in the past if there is neither.
func (t *Table) quarantinedUntil(e *entry, now int64) int64 {
	until := t.closedUntil
	if e != nil {
		for i := range e.intents {
			until = max(until, e.intents[i].deadline)
		}
	}
	return until
}

// barred reports whether the key is quarantined, has a doubt of its own or lacks a proof: plain commands find
// nothing and store nothing.
func (t *Table) barred(e *entry, key []byte, now int64) bool {
	return e != nil && len(e.doubts) > 0 || t.quarantinedUntil(e, now) > now || t.followed.Unproven(now, key)
}

// sealed is barred for a meta command. The quarantine of a whole shard stands for unknown writers of rows, so it does not concern
// an original, which is a value that its client declares to be no copy of a row.
func (t *Table) sealed(e *entry, key []byte, now int64, original bool) bool {
	if !original {
		return t.barred(e, key, now)
	}
	return e != nil && len(e.doubts)+len(e.intents) > 0 || t.followed.Unproven(now, key)
}
