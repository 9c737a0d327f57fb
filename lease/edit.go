package lease

// Current is the state of a key that an Editor sees. Item's slices alias the Store and
// are valid until the Editor returns.
type Current struct {
	Item   Item
	Found  bool   // there is a value that plain commands see
	Barred bool   // see Table.barred: no value is found, and none will be stored
	Stub   uint64 // the version shown of a stub (see Meta); 0 is none
}

// Action is an Editor's decision.
type Action uint8

const (
	Nothing  Action = iota
	PutItem         // store the item, as a new version
	PutStale        // store the item in place of a marked one, whose version and lease stay
	SetHead         // give the item there is the header of this one, as a new version
	FillStub        // store the item as the fill that the stub waits for
	Remove          // remove the value
)

// removal returns the event of an action that leaves the key without a value.
func (a Action) removal() EventKind {
	if a == Remove {
		return EventDeleted
	}
	return EventInvalidated
}

// Edit is an Editor's decision with its item. Edit sets Item.Version and the times; the
// Editor sets Item.CAS if the client chose one. For all but SetHead the Item must not alias
// the Store.
type Edit struct {
	Action Action
	Item   Item
}

// Editor changes a key's value, under the key's lock. It must neither block nor call
// the Table.
type Editor interface {
	Edit(*Current) Edit
}

// Edit lets an Editor read a key and change its value in one step, as memcached's
// conditional commands do. It returns the version that clients see of the stored item,
// 0 if nothing was stored.
//
// A store voids the key's lease. While the key is barred, or if it needs a lease, a store only
// invalidates, as with Put. The Editor may be called twice.
//
// err is the Store's; the key has no value then.
func (t *Table) Edit(now int64, hash uint64, key []byte, by Editor) (shown uint64, err error) {
	return t.edit(now, hash, key, by, false)
}

// EditOriginal is Edit for a value that is no copy of a row; see sealed.
func (t *Table) EditOriginal(now int64, hash uint64, key []byte, by Editor) (shown uint64, err error) {
	return t.edit(now, hash, key, by, true)
}

func (t *Table) edit(now int64, hash uint64, key []byte, by Editor, original bool) (shown uint64, err error) {
	t.tick(now)
	e := t.settled(now, key)
	cur := &t.current
	*cur = Current{Barred: t.sealed(e, key, now, original)}
	if !cur.Barred {
		it, ok := t.lookup(now, hash, key, false)
		if ok && it.StaleUntil == 0 {
			cur.Item, cur.Found = it, true
		} else if t.stubbed(now, e) {
			cur.Stub = e.stub.shown
		}
	}
	edit := by.Edit(cur)
	if (edit.Action == PutItem || edit.Action == PutStale) && !original && t.undoesStore(now, key) {
		*cur = Current{Barred: true}
		edit = by.Edit(cur) // for its reply
	}
	it := &edit.Item
	switch {
	case edit.Action == Nothing:
		if cur.Barred { // the client was told that there is no value, so a hidden one must not return
			t.store.Delete(hash, key)
		}
		return 0, nil
	case cur.Barred || edit.Action == Remove:
		t.store.Delete(hash, key)
		t.observer.Happened(now, key, edit.Action.removal(), 0)
		t.void(now, e)
		return 0, nil
	case edit.Action == FillStub:
		token := e.lease.token
		it.Version, it.LastBump, it.Stored = token, e.lease.lastBump, now
		it.Filled = true
		err = t.store.Put(hash, key, *it)
		t.stats.Filled++
		t.observer.Filled(now, key, token, PutResult{Expires: it.Expires, Err: err}, now-e.lease.granted)
		t.endLease(now, e, token)
		return it.Shown(), err
	case edit.Action == PutStale:
		// The version stays, so that the client that won the refresh of this version can
		// still fill it. (memcached changes it here, which leaves a value that is always
		// stale: its issue 1067.)
		it.Version, it.CAS, it.LastBump, it.Stored = cur.Item.Version, cur.Item.CAS, cur.Item.LastBump, now
		err = t.store.Put(hash, key, *it)
		t.observer.Stored(now, key, PutResult{Expires: it.Expires, Err: err})
		return it.Shown(), err
	}
	token := t.tokens.Next()
	// Tags belong to the lease under which they were read, also after a change.
	it.Version, it.LastBump = token, cur.Item.LastBump
	if edit.Action == SetHead {
		t.store.Update(hash, key, *it)
		t.observer.Happened(now, key, EventInvalidated, 0)
	} else {
		it.Stored = now
		err = t.store.Put(hash, key, *it)
		t.observer.Stored(now, key, PutResult{Expires: it.Expires, Err: err})
	}
	if e != nil {
		t.voidLease(now, e, token)
		t.reconsider(now, e)
		t.tidy(now, e)
	}
	return it.Shown(), err
}
