package server

import (
	"bytes"
	"strconv"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
)

// editor executes memcached's conditional commands under the bucket's lock. It is used again for
// each command.
type editor struct {
	req     *protocol.Request
	at      reading
	maxItem int
	step    func(*editor, *lease.Current) lease.Edit

	result  editResult
	oldSize int    // length of the value before the command; -1 if there was none
	number  uint64 // for incr, decr and ma
	newSize int    // length of the stored value
	expires int64  // the item's new expiry, or the one at the place of the flag t
	scratch []byte // memory for new values, which must not alias the store
	tags    []byte
}

// editResult is the result of a conditional command.
type editResult uint8

const (
	editStored editResult = iota
	editNotStored
	editExists
	editNotFound
	editNonNumeric
)

var _ lease.Editor = (*editor)(nil)

func (ed *editor) Edit(cur *lease.Current) lease.Edit {
	ed.oldSize = -1
	if cur.Found {
		ed.oldSize = len(cur.Item.Value)
	}
	return ed.step(ed, cur)
}

func (ed *editor) reject(r editResult) lease.Edit {
	ed.result = r
	return lease.Edit{}
}

func (ed *editor) put(action lease.Action, it lease.Item) lease.Edit {
	ed.result, ed.newSize, ed.expires = editStored, len(it.Value), it.Expires
	return lease.Edit{Action: action, Item: it}
}

// sentItem returns the item in the request.
func (ed *editor) sentItem() lease.Item {
	req := ed.req
	it := lease.Item{Flags: req.ClientFlags, Value: req.Body, Expires: ed.at.expiry(req.Exptime)}
	if req.Verb == protocol.VerbMS {
		it.Expires = ed.at.expiry(req.TTL)
		it.CAS = ed.newCAS()
	}
	return it
}

func (ed *editor) newCAS() uint64 {
	if ed.req.HasNewCAS {
		return ed.req.NewCAS
	}
	return 0
}

// store executes cas, append, prepend and ms. The modes are those of ms (S, E, R, A, P), and C
// for a store that compares versions.
func (ed *editor) store(cur *lease.Current) lease.Edit {
	req, mode := ed.req, ed.mode()
	if cur.Barred && mode != 'C' {
		// The store is rejected, but its client has written to the source: see lease.Table.Put.
		edit := ed.put(lease.PutItem, lease.Item{})
		ed.result = editNotStored
		return edit
	}
	matches := req.CompareCAS == 0 || req.CompareCAS == cur.Item.Shown()
	switch {
	case mode == 'S', mode == 'E' && !cur.Found, mode == 'R' && cur.Found:
		return ed.put(lease.PutItem, ed.sentItem())
	case mode == 'C' && req.CompareCAS == 0:
		// No item has the version 0, so this cannot match. For append and ma, 0 means not to
		// compare.
		if cur.Found || cur.Stub != 0 {
			return ed.reject(editExists)
		}
		return ed.reject(editNotFound)
	case mode == 'C' && cur.Found && matches:
		return ed.put(lease.PutItem, ed.sentItem())
	case mode == 'C' && cur.Found && req.MarkStale && req.CompareCAS < cur.Item.Shown():
		// The new value is outdated, but newer than the stored one.
		it := ed.sentItem()
		it.Expires, it.Marked = cur.Item.Expires, true
		return ed.put(lease.PutStale, it)
	case mode == 'C' && cur.Stub != 0 && cur.Stub == req.CompareCAS:
		return ed.put(lease.FillStub, ed.sentItem())
	case mode == 'C' && (cur.Found || cur.Stub != 0):
		return ed.reject(editExists)
	case mode == 'C':
		return ed.reject(editNotFound)
	case mode == 'A' || mode == 'P':
		return ed.concat(cur, mode, matches)
	}
	return ed.reject(editNotStored)
}

func (ed *editor) mode() byte {
	switch ed.req.Verb {
	case protocol.VerbCAS:
		return 'C'
	case protocol.VerbAppend:
		return 'A'
	case protocol.VerbPrepend:
		return 'P'
	}
	mode := ed.req.Mode
	if ed.req.HasCompareCAS && (mode == 'S' || mode == 'R') {
		return 'C'
	}
	return mode
}

// concat executes append and prepend.
func (ed *editor) concat(cur *lease.Current, mode byte, matches bool) lease.Edit {
	req, old := ed.req, &cur.Item
	switch {
	case !cur.Found && req.HasVivify:
		it := ed.sentItem()
		it.Expires = ed.at.expiry(req.VivifyTTL)
		return ed.put(lease.PutItem, it)
	case !cur.Found, len(old.Value)+len(req.Body) > ed.maxItem:
		return ed.reject(editNotStored)
	case !matches:
		return ed.reject(editExists)
	}
	first, second := old.Value, req.Body
	if mode == 'P' {
		first, second = second, first
	}
	ed.scratch = append(append(ed.scratch[:0], first...), second...)
	return ed.put(lease.PutItem, ed.changedItem(old))
}

// changedItem returns the old item with the value in scratch.
func (ed *editor) changedItem(old *lease.Item) lease.Item {
	ed.tags = append(ed.tags[:0], old.Tags...)
	return lease.Item{Flags: old.Flags, Expires: old.Expires, Value: ed.scratch, Tags: ed.tags, CAS: ed.newCAS()}
}

// count executes incr, decr and ma.
func (ed *editor) count(cur *lease.Current) lease.Edit {
	req, old := ed.req, &cur.Item
	if !cur.Found {
		if !req.HasVivify || cur.Barred {
			return ed.reject(editNotFound)
		}
		ed.number = req.Initial
		ed.scratch = strconv.AppendUint(ed.scratch[:0], ed.number, 10)
		return ed.storeNumber(lease.Item{Value: ed.scratch, CAS: ed.newCAS()}, true)
	}
	if len(old.Value) == 0 {
		return ed.reject(editNonNumeric)
	}
	if req.CompareCAS != 0 && req.CompareCAS != old.Shown() {
		return ed.reject(editExists)
	}
	n, ok := protocol.Counter(old.Value)
	if !ok {
		return ed.reject(editNonNumeric)
	}
	switch {
	case req.Verb == protocol.VerbIncr || (req.Verb == protocol.VerbMA && req.Mode != 'D'):
		n += req.Delta // overflows as in memcached
	case req.Delta > n:
		n = 0
	default:
		n -= req.Delta
	}
	ed.number = n
	ed.scratch = strconv.AppendUint(ed.scratch[:0], n, 10)
	// As in memcached, a number that gets shorter is padded with spaces.
	for len(ed.scratch) < len(old.Value) {
		ed.scratch = append(ed.scratch, ' ')
	}
	it := ed.changedItem(old)
	if len(it.Value) == len(old.Value) { // the item was changed in place
		it.Marked, it.Fetched = old.Marked, old.Fetched
	}
	return ed.storeNumber(it, false)
}

// storeNumber stores a number. T and N set the expiry in the order of the flags, and t shows
// the one at its place.
func (ed *editor) storeNumber(it lease.Item, created bool) lease.Edit {
	flags, was := ed.req.Echo.Flags, it.Expires
	it.Expires = ed.at.expiresAt(ed.req, flags, was, created)
	edit := ed.put(lease.PutItem, it)
	if i := bytes.IndexByte(flags, 't'); i >= 0 {
		ed.expires = ed.at.expiresAt(ed.req, flags[:i], was, created)
	}
	return edit
}

// remove executes md: it deletes the item, marks it as stale, or drops the value.
func (ed *editor) remove(cur *lease.Current) lease.Edit {
	req, old := ed.req, &cur.Item
	switch {
	case !cur.Found && cur.Stub == 0:
		ed.result = editNotFound
		return lease.Edit{Action: lease.Remove}
	case req.HasCompareCAS && !(cur.Found && req.CompareCAS == old.Shown()) && (cur.Stub == 0 || req.CompareCAS != cur.Stub):
		return ed.reject(editExists)
	case cur.Found && req.DropValue:
		it := lease.Item{Flags: req.ClientFlags, CAS: old.Shown(), Marked: req.MarkStale}
		if req.HasTTL {
			it.Expires = ed.at.expiry(req.TTL)
		}
		if req.HasNewCAS || req.MarkStale {
			it.CAS = ed.newCAS()
		}
		return ed.put(lease.PutItem, it)
	case cur.Found && req.MarkStale:
		it := *old
		it.Marked, it.CAS = true, ed.newCAS()
		if req.HasTTL {
			it.Expires = ed.at.expiry(req.TTL)
		}
		return ed.put(lease.SetHead, it)
	}
	ed.result = editStored
	return lease.Edit{Action: lease.Remove}
}
