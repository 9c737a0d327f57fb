package owner

import (
	"encoding/binary"
	"math"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
)

// record is an item outside of memory: a row on disk, a part of a move, or of the values saved for a restart. Its key
// gives the shard, and its version has the epoch. The form:
//
//	bits (one byte) · version, CAS, flags, last bump, expires, stale until, stored, accessed,
//	lengths of key, tags and value (varints) · key · tags · value
//
// The bit that marks a fill is stored above the client's 32 bits of flags.
//
// Clocks of processes have no common origin, so times count from one that writer and reader agree on.
type record struct {
	key []byte
	lease.Item
	deleted bool // only in a move: the key has no value any more
}

const (
	recordFetched = 1 << iota
	recordMarked
	recordExpires
	recordStale
	recordDeleted
	recordBits
)

const flagFilled = 1 << 32

// MaxRecordValue limits the values that leave memory, as they are copied under a bucket's lock.
const MaxRecordValue = memory.LargeValue

func bit(b byte, set bool) byte {
	if set {
		return b
	}
	return 0
}

// appendHead appends all but the value.
func (r *record) appendHead(b []byte, origin int64) []byte {
	deadline := func(t int64) int64 {
		if t == 0 {
			return 0
		}
		return t - origin
	}
	flags := int64(r.Flags)
	if r.Filled {
		flags |= flagFilled
	}
	b = append(b, bit(recordFetched, r.Fetched)|bit(recordMarked, r.Marked)|bit(recordExpires, r.Expires != 0)|
		bit(recordStale, r.StaleUntil != 0)|bit(recordDeleted, r.deleted))
	for _, n := range [...]int64{
		int64(r.Version), int64(r.CAS), flags, int64(r.LastBump),
		deadline(r.Expires), deadline(r.StaleUntil), r.Stored - origin, r.Accessed - origin,
		int64(len(r.key)), int64(len(r.Tags)), int64(len(r.Value)),
	} {
		b = binary.AppendVarint(b, n)
	}
	return append(append(b, r.key...), r.Tags...)
}

func (r *record) append(b []byte, origin int64) []byte {
	return append(r.appendHead(b, origin), r.Value...)
}

// read reads the record at the beginning of b, which it aliases. ok is false if it is malformed.
func (r *record) read(b []byte, origin int64) (rest []byte, ok bool) {
	if len(b) == 0 || b[0] >= recordBits {
		return nil, false
	}
	bits, b := b[0], b[1:]
	var n [11]int64
	for i := range n {
		var size int
		n[i], size = binary.Varint(b)
		if size <= 0 {
			return nil, false
		}
		b = b[size:]
	}
	var texts [3][]byte
	for i, length := range n[8:] {
		if length < 0 || length > int64(len(b)) {
			return nil, false
		}
		texts[i], b = b[:length], b[length:]
	}
	deadline := func(has byte, t int64) int64 {
		if bits&has == 0 {
			return 0
		}
		return max(origin+t, 1) // 0 would be never
	}
	*r = record{key: texts[0], deleted: bits&recordDeleted != 0, Item: lease.Item{
		Version: lease.Token(n[0]), CAS: uint64(n[1]), Flags: uint32(n[2]), LastBump: uint64(n[3]),
		Expires: deadline(recordExpires, n[4]), StaleUntil: deadline(recordStale, n[5]), Stored: origin + n[6], Accessed: origin + n[7],
		Fetched: bits&recordFetched != 0, Marked: bits&recordMarked != 0, Filled: n[2]&flagFilled != 0, Tags: texts[1], Value: texts[2],
	}}
	end := 0
	for end < len(r.Tags) {
		end += 1 + int(r.Tags[end])
	}
	return b, len(r.key) > 0 && end == len(r.Tags)
}

// postpone lets the record expire later.
func (r *record) postpone(by int64) {
	for _, at := range []*int64{&r.Expires, &r.StaleUntil} {
		if *at != 0 {
			*at = min(*at, math.MaxInt64-by) + by
		}
	}
}

// roundStoredUp rounds up the time at which a record from another process was stored. For RepeatDelete, a value must not seem older
// than it is, and each process rounds that time down.
func (r *record) roundStoredUp(latest int64) { r.Stored = min(latest, r.Stored+memory.TimeStep-1) }

func (r *record) expired(now int64) bool {
	return r.Expires != 0 && r.Expires <= now || r.StaleUntil != 0 && r.StaleUntil <= now
}

// export returns the record of an item in memory, which it aliases, and whether that is worth keeping. The bucket is
// locked.
func (w *Owner) export(s *localShard, key []byte, it *memory.Item) (r record, ok bool) {
	r = record{key: key, Item: fromMemory(it)}
	ok = r.Version >= s.floorOf(r.key) && w.tags.Export(&r.Item)
	if ok && len(r.Value) > MaxRecordValue {
		w.lose(TooLarge, 1)
		return r, false
	}
	return r, ok
}

// valid reports whether an exported item has neither expired, nor been voided by a flush, a tag or a change of
// owner. The bucket is locked.
func (w *Owner) valid(s *localShard, r *record, now int64) bool {
	return r.Version >= s.floorOf(r.key) && !r.expired(now) && !w.tags.VoidOutside(&r.Item)
}
