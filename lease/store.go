package lease

// Item is a value with its metadata. Tags and Value of an Item that a Store returns
// alias the Store's memory and are valid until the next call on the Store.
type Item struct {
	Version    Token  // token of the lease that filled it, or a fresh one for a plain store: what every rule compares
	CAS        uint64 // a version chosen by a client, shown instead of Version; 0 is none
	Expires    int64  // when the value's TTL ends; 0 is never
	StaleUntil int64  // not 0: a stale copy, kept until then for readers that accept it
	Stored     int64  // when it was stored
	Accessed   int64  // when it was last read, or stored
	Flags      uint32 // the client's own flags
	Fetched    bool   // read since it was stored
	Marked     bool   // memcached's stale mark (md I): the value is shown, and one client refreshes it
	Filled     bool   // stored under a lease
	Continues  bool   // for Store.Put: its command needed the former value, as replace does, and so has created none
	LastBump   uint64 // the newest tag bump when that lease was granted
	Tags       []byte // as AppendTag wrote them
	Value      []byte
}

// Shown returns the version that clients see.
func (it *Item) Shown() uint64 {
	if it.CAS != 0 {
		return it.CAS
	}
	return uint64(it.Version)
}

// Plain reports whether the item may be a plain client's session, lock or counter, which nobody can load again.
func (it *Item) Plain() bool { return !it.Filled && len(it.Tags) == 0 && it.StaleUntil == 0 }

// stale reports whether only readers that accept stale values see this one.
func (it *Item) stale() bool { return it.StaleUntil != 0 || it.Marked }

// Store keeps the values of a Table's keys. It may lose any value at any time:
// a lost value is a miss, never a wrong answer. hash is shard.Hash(key).
type Store interface {
	// Get returns the item of a key and marks it as read. An expired item is absent.
	Get(hash uint64, key []byte, now int64) (Item, bool)
	// Peek is Get without the mark.
	Peek(hash uint64, key []byte, now int64) (Item, bool)
	// Put stores a copy of the item and replaces what was there. After an error
	// the key has no value.
	Put(hash uint64, key []byte, it Item) error
	// Update replaces the header of a stored item; LastBump, Tags and Value are ignored.
	Update(hash uint64, key []byte, it Item) bool
	// Delete removes the value, and reports whether there was one.
	Delete(hash uint64, key []byte) bool
}
