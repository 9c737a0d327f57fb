package durable

import (
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/leasecache/leasecache/lease"
)

// record is a key with its value, in one allocation. In batches and files it follows its length (u32), lacks the first field,
// and its times count from the moment of writing.
type record []byte

// The offsets of a record's fields. Numbers are little-endian.
const (
	atChange  = 0 // the number of its last change by this owner
	atVersion = 8
	atCAS     = 16
	atExpires = 24
	atStored  = 32
	atFlags   = 40
	atBits    = 44
	atKeyLen  = 45
	atKey     = 46
)

const (
	bitExpires = 1 << iota
	bitFetched
	bitMarked
	bitDeleted // only in a batch
)

var little = binary.LittleEndian

// newRecord has the capacity that the allocator gives it.
func newRecord(size int) record { return slices.Grow(record(nil), size)[:size] }

// cost is about the memory that a record with this capacity takes, with its entry in a map and its share of the garbage.
func cost(capacity int) int64 { return int64(capacity+80) * 5 / 4 }

// Cost estimates the memory for a durable key and its value, which have so many bytes together.
func Cost(bytes int) int64 { return cost(atKey + bytes + bytes/16 + 8) }

func (r record) key() []byte { return r[atKey:][:r[atKeyLen]] }

// name aliases the key, which never changes.
func (r record) name() string { return unsafe.String(&r[atKey], r[atKeyLen]) }

func (r record) change() uint64 { return little.Uint64(r[atChange:]) }

func (r record) time(at int) int64 { return int64(little.Uint64(r[at:])) }

func (r record) setTime(at int, t int64) { little.PutUint64(r[at:], uint64(t)) }

// end returns when the record expires.
func (r record) end() int64 {
	if r[atBits]&bitExpires == 0 {
		return math.MaxInt64
	}
	return r.time(atExpires)
}

func (r record) item() lease.Item { return r.itemWith(r[atKey+len(r.key()):]) }

func (r record) itemWith(value []byte) lease.Item {
	it := lease.Item{
		Version: lease.Token(little.Uint64(r[atVersion:])), CAS: little.Uint64(r[atCAS:]), Flags: little.Uint32(r[atFlags:]),
		Stored: r.time(atStored), Accessed: r.time(atStored), Fetched: r[atBits]&bitFetched != 0, Marked: r[atBits]&bitMarked != 0,
		Value: value,
	}
	if r[atBits]&bitExpires != 0 {
		it.Expires = r.time(atExpires)
	}
	return it
}

// setHead leaves the time of storing alone.
func (r record) setHead(it *lease.Item) {
	little.PutUint64(r[atVersion:], uint64(it.Version))
	little.PutUint64(r[atCAS:], it.CAS)
	little.PutUint32(r[atFlags:], it.Flags)
	r.setTime(atExpires, it.Expires)
	r[atBits] = bit(bitExpires, it.Expires != 0) | bit(bitFetched, it.Fetched) | bit(bitMarked, it.Marked)
}

func bit(b byte, set bool) byte {
	if set {
		return b
	}
	return 0
}

// appendTo appends the record to a batch or a frame, which has a head of at least four bytes.
func (r record) appendTo(b []byte, now int64) []byte {
	b = little.AppendUint32(b, uint32(len(r)-atVersion))
	b = append(b, r[atVersion:]...)
	sent := record(b[len(b)-len(r):])
	sent.setTime(atExpires, r.time(atExpires)-now)
	sent.setTime(atStored, r.time(atStored)-now)
	return b
}

func appendDeletion(b, key []byte) []byte {
	head := [atKey]byte{atBits: bitDeleted, atKeyLen: byte(len(key))}
	b = little.AppendUint32(b, uint32(atKey-atVersion+len(key)))
	return append(append(b, head[atVersion:]...), key...)
}

// written is a record in a batch or a file.
type written struct {
	key     []byte
	item    lease.Item
	deleted bool
}

// cutRecord reads the record at the beginning of b, whose times count from now. So a value ends late by the delay of its batch,
// never early, and seems younger than it is.
func cutRecord(b []byte, now int64) (w written, rest []byte, ok bool) {
	const headSize = atKey - atVersion
	body, rest, ok := cutBlock(b)
	if !ok || len(body) <= headSize {
		return w, nil, false
	}
	var head [atKey]byte
	copy(head[atVersion:], body)
	keyEnd := headSize + int(head[atKeyLen])
	if keyEnd == headSize || keyEnd > len(body) {
		return w, nil, false
	}
	r := record(head[:])
	r.setTime(atExpires, max(1, now+min(r.time(atExpires), math.MaxInt64-max(now, 0))))
	r.setTime(atStored, now+r.time(atStored))
	return written{key: body[headSize:keyEnd], item: r.itemWith(body[keyEnd:]), deleted: head[atBits]&bitDeleted != 0}, rest, true
}

// cutBlock cuts off bytes that follow their length.
func cutBlock(b []byte) (block, rest []byte, ok bool) {
	if len(b) < 4 || uint64(little.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, false
	}
	end := 4 + int(little.Uint32(b))
	return b[4:end], b[end:], true
}
