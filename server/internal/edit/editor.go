package edit

import (
	"bytes"
	"strconv"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/shard"
)

// Editor executes memcached's conditional commands under the bucket's lock. It is used again for
// each command.
type Editor struct {
	req     *protocol.Request
	at      clock.Reading
	maxItem int

	Result  Result
	OldSize int    // length of the value before the command; -1 if there was none
	Number  uint64 // for incr, decr and ma
	NewSize int    // length of the stored value
	Expires int64  // the item's new expiry, or the one at the place of the flag t
	scratch []byte // memory for new values, which must not alias the store
	tags    []byte
}

// Result is the result of a conditional command.
type Result uint8

// The results. Exists means that the item has another version.
const (
	Stored Result = iota
	NotStored
	Exists
	NotFound
	NonNumeric
)

var _ lease.Editor = (*Editor)(nil)

// Apply executes cas, append, prepend, incr, decr, ms, md or ma. It returns the version that clients see.
func (ed *Editor) Apply(by *owner.Caller, req *protocol.Request, at clock.Reading, maxItem int) (shown uint64, err error) {
	ed.req, ed.at, ed.maxItem = req, at, maxItem
	by.Original = req.Original
	hash := shard.Hash(req.Key)
	switch mode, whole := storeMode(req); {
	case whole:
		shown, err = by.EditToStore(at.Now, hash, req.Key, mode, ed)
	case req.Verb == protocol.VerbMD:
		shown, err = by.EditToRemove(at.Now, hash, req.Key, ed)
	default:
		shown, err = by.Edit(at.Now, hash, req.Key, ed)
	}
	ed.req = nil
	if cap(ed.scratch) > reply.FirstBuffer {
		ed.scratch = nil
	}
	return shown, err
}

// storeMode returns the mode of an ms that stores a whole value without a comparison.
func storeMode(req *protocol.Request) (lease.Mode, bool) {
	if req.Verb == protocol.VerbMS {
		switch Mode(req) {
		case 'S':
			return lease.Set, true
		case 'E':
			return lease.Add, true
		case 'R':
			return lease.Replace, true
		}
	}
	return 0, false
}

// Edit computes what the command makes of the key's current item. The owner calls it under the bucket's lock.
func (ed *Editor) Edit(cur *lease.Current) lease.Edit {
	ed.OldSize = -1
	if cur.Found {
		ed.OldSize = len(cur.Item.Value)
	}
	var edit lease.Edit
	switch ed.req.Verb {
	case protocol.VerbIncr, protocol.VerbDecr, protocol.VerbMA:
		edit = ed.count(cur)
	case protocol.VerbMD:
		edit = ed.remove(cur)
	default:
		edit = ed.store(cur)
	}
	mode, whole := storeMode(ed.req)
	edit.Item.Continues = cur.Found && !(whole && mode == lease.Set)
	return edit
}

func (ed *Editor) reject(r Result) lease.Edit {
	ed.Result = r
	return lease.Edit{}
}

func (ed *Editor) put(action lease.Action, it lease.Item) lease.Edit {
	ed.Result, ed.NewSize, ed.Expires = Stored, len(it.Value), it.Expires
	return lease.Edit{Action: action, Item: it}
}

// sentItem returns the item in the request.
func (ed *Editor) sentItem() lease.Item {
	req := ed.req
	it := lease.Item{Flags: req.ClientFlags, Value: req.Body, Expires: ed.at.Expiry(req.Exptime)}
	if req.Verb == protocol.VerbMS {
		it.Expires = ed.at.Expiry(req.TTL)
		it.CAS = ed.newCAS()
	}
	return it
}

func (ed *Editor) newCAS() uint64 {
	if ed.req.HasNewCAS {
		return ed.req.NewCAS
	}
	return 0
}

// store executes cas, append, prepend and ms.
func (ed *Editor) store(cur *lease.Current) lease.Edit {
	req, mode := ed.req, Mode(ed.req)
	if cur.Barred && mode != 'C' {
		// The store is rejected, but its client has written to the source: see lease.Table.Put.
		edit := ed.put(lease.PutItem, lease.Item{})
		ed.Result = NotStored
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
			return ed.reject(Exists)
		}
		return ed.reject(NotFound)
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
		return ed.reject(Exists)
	case mode == 'C':
		return ed.reject(NotFound)
	case mode == 'A' || mode == 'P':
		return ed.concat(cur, mode, matches)
	}
	return ed.reject(NotStored)
}

// concat executes append and prepend.
func (ed *Editor) concat(cur *lease.Current, mode byte, matches bool) lease.Edit {
	req, old := ed.req, &cur.Item
	switch {
	case !cur.Found && req.HasVivify:
		it := ed.sentItem()
		it.Expires = ed.at.Expiry(req.VivifyTTL)
		return ed.put(lease.PutItem, it)
	case !cur.Found, len(old.Value)+len(req.Body) > ed.maxItem:
		return ed.reject(NotStored)
	case !matches:
		return ed.reject(Exists)
	}
	first, second := old.Value, req.Body
	if mode == 'P' {
		first, second = second, first
	}
	ed.scratch = append(append(ed.scratch[:0], first...), second...)
	return ed.put(lease.PutItem, ed.changedItem(old))
}

// changedItem returns the old item with the value in scratch.
func (ed *Editor) changedItem(old *lease.Item) lease.Item {
	ed.tags = append(ed.tags[:0], old.Tags...)
	return lease.Item{Flags: old.Flags, Expires: old.Expires, Value: ed.scratch, Tags: ed.tags, Filled: old.Filled, CAS: ed.newCAS()}
}

// count executes incr, decr and ma.
func (ed *Editor) count(cur *lease.Current) lease.Edit {
	req, old := ed.req, &cur.Item
	if !cur.Found {
		if !req.HasVivify || cur.Barred {
			return ed.reject(NotFound)
		}
		ed.Number = req.Initial
		ed.scratch = strconv.AppendUint(ed.scratch[:0], ed.Number, 10)
		return ed.storeNumber(lease.Item{Value: ed.scratch, CAS: ed.newCAS()}, true)
	}
	if len(old.Value) == 0 {
		return ed.reject(NonNumeric)
	}
	if req.CompareCAS != 0 && req.CompareCAS != old.Shown() {
		return ed.reject(Exists)
	}
	n, ok := protocol.Counter(old.Value)
	if !ok {
		return ed.reject(NonNumeric)
	}
	switch {
	case req.Verb == protocol.VerbIncr || (req.Verb == protocol.VerbMA && req.Mode != 'D'):
		n += req.Delta // overflows as in memcached
	case req.Delta > n:
		n = 0
	default:
		n -= req.Delta
	}
	ed.Number = n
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
func (ed *Editor) storeNumber(it lease.Item, created bool) lease.Edit {
	flags, was := ed.req.Echo.Flags, it.Expires
	it.Expires = ed.at.ExpiresAt(ed.req, flags, was, created)
	edit := ed.put(lease.PutItem, it)
	if i := bytes.IndexByte(flags, 't'); i >= 0 {
		ed.Expires = ed.at.ExpiresAt(ed.req, flags[:i], was, created)
	}
	return edit
}

// remove executes md: it deletes the item, marks it as stale, or drops the value.
func (ed *Editor) remove(cur *lease.Current) lease.Edit {
	req, old := ed.req, &cur.Item
	switch {
	case !cur.Found && cur.Stub == 0:
		ed.Result = NotFound
		return lease.Edit{Action: lease.Remove}
	case req.HasCompareCAS && !(cur.Found && req.CompareCAS == old.Shown()) && (cur.Stub == 0 || req.CompareCAS != cur.Stub):
		return ed.reject(Exists)
	case cur.Found && req.DropValue:
		it := lease.Item{Flags: req.ClientFlags, CAS: old.Shown(), Marked: req.MarkStale}
		if req.HasTTL {
			it.Expires = ed.at.Expiry(req.TTL)
		}
		if req.HasNewCAS || req.MarkStale {
			it.CAS = ed.newCAS()
		}
		return ed.put(lease.PutItem, it)
	case cur.Found && req.MarkStale:
		it := *old
		it.Marked, it.CAS = true, ed.newCAS()
		if req.HasTTL {
			it.Expires = ed.at.Expiry(req.TTL)
		}
		return ed.put(lease.SetHead, it)
	}
	ed.Result = Stored
	return lease.Edit{Action: lease.Remove}
}

// Mode returns the mode of a store: one of ms (S, E, R, A, P), or C for a store that compares versions.
func Mode(req *protocol.Request) byte {
	switch req.Verb {
	case protocol.VerbCAS:
		return 'C'
	case protocol.VerbAppend:
		return 'A'
	case protocol.VerbPrepend:
		return 'P'
	}
	mode := req.Mode
	if req.HasCompareCAS && (mode == 'S' || mode == 'R') {
		return 'C'
	}
	return mode
}
