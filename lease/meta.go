package lease

// memcached's meta commands have leases of their own: N makes a stub for a key without
// a value, R and the stale mark make one client refresh the value, and the flags W, X, Z
// say which one. Here they use the key's lease: the client that gets W holds it, until
// its deadline, so that another client can replace one that died. memcached's clients
// fill with the version that they were shown.

// stub is the placeholder for a value that a client is about to fill. Only meta
// commands see it, and it ends with its lease.
type stub struct {
	token Token  // of that lease
	shown uint64 // its version to clients
	until int64  // its TTL; 0 is for ever
	read  bool   // by meta commands that leave a mark
}

// Meta is the request of a meta read. Times are nanoseconds.
type Meta struct {
	Vivify       bool   // N: grant the lease if there is no value
	VivifyUntil  int64  // when the stub expires; 0 is never
	VivifyAs     uint64 // the version shown of the stub; 0 is the lease's token
	RefreshBelow int64  // R: refresh if less TTL is left; 0 is never
	TouchFirst   bool   // T comes before R
	Touch        bool   // T: a new TTL
	Slides       bool   // T comes with v
	Expires      int64
	Unmarked     bool   // u: the read leaves no trace
	Original     bool   // see Table.sealed
	By           string // the reader, for the Observer
}

// MetaView is the result of a meta read, shown under the key's lock. The viewer must not
// keep it.
type MetaView struct {
	Item  Item // as it was before the read; of a stub only CAS, Expires and Fetched
	Stub  bool
	Won   bool // W: this reader is to fill the value
	Stale bool // X
	Taken bool // Z: another reader is to fill it
}

// MetaViewer receives the result of a meta read.
type MetaViewer interface {
	ViewMeta(*MetaView)
}

// Meta performs a meta read, and reports whether it found anything.
func (t *Table) Meta(now int64, hash uint64, key []byte, q Meta, v MetaViewer) bool {
	found := t.readMeta(now, hash, key, &q, v)
	if q.Touch && !(found && t.view.Won) { // a lease that this read has granted is newer than the touch
		t.afterTouch(now, hash, key, q.Expires, found && !t.view.Stub)
	}
	return found
}

func (t *Table) readMeta(now int64, hash uint64, key []byte, q *Meta, v MetaViewer) bool {
	t.tick(now)
	e := t.settled(now, key)
	if t.sealed(e, key, now, q.Original) {
		e.noteReader(now)
		return false
	}
	view := &t.view
	leases := !t.inDoubt(e) && now >= t.closedUntil // a meta reader cannot fence the source
	*view = MetaView{Taken: leases && t.leaseLive(e, now)}
	read := Read{By: q.By}
	switch it, ok := t.lookup(now, hash, key, !q.Unmarked); {
	case ok && it.Marked && !leases: // no reader would refresh it
		t.store.Delete(hash, key)
		return false
	case ok && it.StaleUntil == 0:
		view.Item, view.Stale = it, it.Marked
		judged := it.Expires
		if q.Touch && q.TouchFirst {
			judged = q.Expires
		}
		wanted := it.Marked || (q.RefreshBelow > 0 && judged != 0 && judged-now < q.RefreshBelow)
		if wanted && leases && !view.Taken {
			t.grant(now, e, hash, key, &read, false)
			view.Won = true
		}
		v.ViewMeta(view)
		if q.Touch {
			it.Expires, it.Fetched = q.Expires, it.Fetched || !q.Unmarked
			t.store.Update(hash, key, it)
		}
		return true
	case view.Taken && t.stubbed(now, e):
		view.Item = Item{CAS: e.stub.shown, Expires: e.stub.until, Fetched: e.stub.read}
		e.stub.read = e.stub.read || !q.Unmarked
	case !q.Vivify, !leases:
		return false
	case view.Taken:
		// A lease granted by lg: this reader sees it as another client's stub.
		view.Item = Item{Version: e.lease.token}
	default:
		if q.VivifyUntil != 0 {
			read.LeaseFor = min(t.limits.LeaseFor, q.VivifyUntil-now)
			if read.LeaseFor <= 0 {
				return false // it has expired already
			}
		}
		a := t.grant(now, e, hash, key, &read, false)
		e = t.find(key)
		e.stub = stub{token: a.Token, shown: q.VivifyAs, until: q.VivifyUntil, read: !q.Unmarked}
		if e.stub.shown == 0 {
			e.stub.shown = uint64(a.Token)
		}
		view.Won = true
		view.Item = Item{CAS: e.stub.shown, Expires: q.VivifyUntil}
	}
	view.Stub = true
	v.ViewMeta(view)
	return true
}

// stubbed reports whether the key has a stub that can be filled: there is no newer
// lease, nothing voided it, and it has not expired.
func (t *Table) stubbed(now int64, e *entry) bool {
	return e != nil && e.stub.token != 0 && e.stub.token == e.lease.token && !t.belowFloor(e.key, e.stub.token) &&
		(e.stub.until == 0 || now < e.stub.until)
}
