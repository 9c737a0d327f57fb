package memory

import (
	"encoding/binary"
	"unsafe"
)

// The index of a partition is one table of entries, sorted by hash with gaps
// between them: linear probing in which a larger hash never lies before a smaller
// one. The preferred slot of an entry, its home, grows with its hash, so the table
// can grow in place, entry by entry from the top (stretch.go).
//
//	hash part  the leading hashBits of the hash
//	entry      the lowest tagBits of the hash part, and the record's location plus 1
//	home       hash part / 2^hashBits * slots
//
// An entry of 6 or 7 bytes has no room for all of the hash part. The bits that its tag
// lacks follow from the slot, as long as an entry lies within maxShift slots of its home,
// and hash parts with the same leading bits have more than twice as many slots. The
// minimum size of the table ensures that.
//
// Invariants, between two calls:
//
//  1. Hash parts never decrease from one entry to the next.
//  2. No slot is empty from an entry's home to the entry.
//  3. An entry lies at most maxShift slots behind its home.
type index struct {
	// The fields that a search needs come first, in one cache line.

	base unsafe.Pointer // of slots
	mem  []byte         // the records

	// A hash part below frontier has its home in a table of low slots, any other
	// in one of high slots. They are equal unless the table is changing its size.
	frontier  uint64
	low, high int

	width     uint8 // bytes of an entry
	atBits    uint8 // of those, bits for the place of the record
	tagBits   uint8
	bits      uint8 // of the hash part
	up        uint8 // 64 less the bits of an entry
	tagUp     uint8 // 64 less tagBits
	shrinking bool

	slots []byte // all the address space for slots
	least int    // the smallest number of slots
	count int
}

const (
	// maxShift also bounds a search. A table that is 7/8 full has runs that long once in
	// 10^8 entries.
	maxShift = 2048

	// maxSameHash bounds how many records have the same hash part: a search compares the
	// keys of all of them. Only keys made to collide come near it.
	maxSameHash = 400
)

// init makes an empty index for records in mem, of which the first budget bytes are in
// use. slots is its address space.
func (x *index) init(mem, slots []byte, budget int) {
	x.mem, x.slots, x.base = mem, slots, unsafe.Pointer(unsafe.SliceData(slots))
	for x.atBits = 16; 1<<x.atBits < len(mem)+1; x.atBits++ {
	}
	// With 32 times as many hash parts as records of 128 bytes, few records share one.
	want := uint8(5)
	for n := budget / 128; n > 1; n /= 2 {
		want++
	}
	// Six bytes are enough unless the smallest table would be too large for its records.
	shared := uint8(0)
	for x.width = 6; x.width <= 7; x.width++ {
		x.tagBits = 8*x.width - x.atBits
		shared = max(want, x.tagBits) - x.tagBits
		if shared <= 2 {
			break
		}
	}
	x.width = min(x.width, 7)
	x.tagBits = min(x.tagBits, 30)
	x.bits = x.tagBits + shared
	x.up, x.tagUp = 64-8*x.width, 64-x.tagBits
	x.least = 2*maxShift<<shared + maxShift
	x.low, x.high = x.least, x.least
	x.frontier = 1 << x.bits
}

// bytesFor returns the size of a table. Entries lie behind their home, so there are some
// more slots than homes, and reading the last one takes 8 bytes.
func (x *index) bytesFor(slots int) int {
	return roundUp((slots+maxShift+2)*int(x.width)+8, blockSize)
}

func (x *index) bytes() int { return x.bytesFor(x.high) }

// part returns the leading bits of a hash. The low bits choose the shard and with it the
// partition, so all keys here share some of them.
func (x *index) part(hash uint64) uint64 { return hash >> ((64 - x.bits) & 63) }

func (x *index) home(part uint64) int {
	slots := x.low
	if part >= x.frontier {
		slots = x.high
	}
	return int(part * uint64(slots) >> (x.bits & 63))
}

func (x *index) entry(part uint64, at int) uint64 {
	return part&(1<<x.tagBits-1)<<x.atBits | uint64(at+1)
}

func (x *index) tagOf(entry uint64) uint64 { return entry >> x.atBits }
func (x *index) atOf(entry uint64) int     { return int(entry&(1<<(x.atBits&63)-1)) - 1 }

// bytesAt returns eight bytes from a slot on; the entry is in the lower ones. There is no
// bounds check: the invariants keep searches inside the table, and this is the innermost
// loop of every lookup.
func (x *index) bytesAt(slot int) []byte {
	return (*[8]byte)(unsafe.Add(x.base, slot*int(x.width)))[:]
}

func (x *index) load(slot int) uint64 {
	return binary.LittleEndian.Uint64(x.bytesAt(slot)) & (1<<(8*x.width) - 1)
}

func (x *index) store(slot int, entry uint64) {
	b := x.bytesAt(slot)
	beyond := binary.LittleEndian.Uint64(b) &^ (1<<(8*x.width) - 1)
	binary.LittleEndian.PutUint64(b, beyond|entry)
}

// after returns how far the hash part of an entry is above another one that is near it,
// below 0 if it is smaller. The result is right although a tag lacks the leading bits,
// because it is computed modulo the size of a tag.
func (x *index) after(tag, part uint64) int64 {
	return int64((tag-part)<<x.tagUp) >> x.tagUp
}

// read returns the entry at b, shifted up so that nothing of the next one is left. The
// signed difference of two results that are near each other orders them by hash part.
func (x *index) read(b unsafe.Pointer) uint64 {
	return binary.LittleEndian.Uint64((*[8]byte)(b)[:]) << (x.up & 63)
}

// find returns the slot and the location of a key's record. The hash only narrows the
// search; the key decides.
func (x *index) find(part uint64, key []byte) (slot, at int, ok bool) {
	want := part << (x.tagUp & 63)
	slot, entry := x.seek(part)
	for entry != 0 && (entry-want)>>(x.tagUp&63) == 0 {
		if at := x.atOf(entry >> (x.up & 63)); record(x.mem[at:]).hasKey(key) {
			return slot, at, true
		}
		slot++
		entry = x.read(unsafe.Add(x.base, slot*int(x.width)))
	}
	return 0, 0, false
}

// seek returns the first slot, from a hash part's home on, that is empty or whose entry
// is not below that part, and the result of read there.
func (x *index) seek(part uint64) (slot int, entry uint64) {
	want := part << (x.tagUp & 63)
	slot = x.home(part)
	b := unsafe.Add(x.base, slot*int(x.width))
	// Most entries lie within four slots of their homes. The first four are skipped
	// without a branch, because no processor could predict it. (That may skip an empty
	// slot, too: nothing with that hash part lies behind it.)
	w := uintptr(x.width)
	over := int64(x.read(b)-want) >> 63
	n := over
	over &= int64(x.read(unsafe.Add(b, w))-want) >> 63
	n += over
	over &= int64(x.read(unsafe.Add(b, 2*w))-want) >> 63
	n += over
	over &= int64(x.read(unsafe.Add(b, 3*w))-want) >> 63
	n += over
	slot -= int(n)
	b = unsafe.Add(x.base, slot*int(x.width))
	entry = x.read(b)
	for entry != 0 && int64(entry-want) < 0 {
		b = unsafe.Add(b, x.width)
		slot++
		entry = x.read(b)
	}
	return slot, entry
}

// first returns the location of the first record with a hash part, if there is one.
func (x *index) first(part uint64) (at int, ok bool) {
	_, entry := x.seek(part)
	if entry == 0 || (entry-part<<(x.tagUp&63))>>(x.tagUp&63) != 0 {
		return 0, false
	}
	return x.atOf(entry >> (x.up & 63)), true
}

// slotOf returns the slot of the entry of a record, or -1.
func (x *index) slotOf(part uint64, at int) int {
	want := x.entry(part, at) << (x.up & 63)
	slot := x.home(part)
	for b := unsafe.Add(x.base, slot*int(x.width)); ; b = unsafe.Add(b, x.width) {
		switch x.read(b) {
		case want:
			return slot
		case 0:
			return -1
		}
		slot++
	}
}

// place returns the slot for a new entry, in front of those with the same hash part, and
// the first empty slot from there on. If another entry has to be evicted first, crowd is
// its slot, else -1: the oldest of too many with this hash part, or the one at home if
// all near slots are taken. (The entries that move up have their homes at or behind the
// new one's, so they stay near enough if the empty slot is.)
func (x *index) place(part uint64) (slot, empty, crowd int) {
	want := part << (x.tagUp & 63)
	home := x.home(part)
	slot = home
	b := unsafe.Add(x.base, slot*int(x.width))
	entry := x.read(b)
	for ; entry != 0 && int64(entry-want) < 0; slot++ {
		b = unsafe.Add(b, x.width)
		entry = x.read(b)
	}
	empty = slot
	for ; entry != 0 && (entry-want)>>(x.tagUp&63) == 0; empty++ {
		b = unsafe.Add(b, x.width)
		entry = x.read(b)
	}
	same := empty - slot
	for ; entry != 0; empty++ {
		b = unsafe.Add(b, x.width)
		entry = x.read(b)
	}
	switch {
	case same >= maxSameHash:
		return slot, empty, slot + same - 1
	case empty-home > maxShift:
		return slot, empty, home
	}
	return slot, empty, -1
}

// put writes an entry to the slot that place returned.
func (x *index) put(slot, empty int, entry uint64) {
	if w := int(x.width); empty > slot {
		copy(x.slots[(slot+1)*w:(empty+1)*w], x.slots[slot*w:empty*w])
	}
	x.store(slot, entry)
	x.count++
}

// remove removes the entry in a slot, which has the given hash part, and moves the
// entries behind it back towards their homes.
func (x *index) remove(slot int, part uint64) {
	end := slot + 1
	tag := x.tagOf(x.load(slot))
	for ; ; end++ {
		entry := x.load(end)
		if entry == 0 {
			break
		}
		part += uint64(x.after(x.tagOf(entry), tag))
		if x.home(part) == end {
			break
		}
		tag = x.tagOf(entry)
	}
	w := int(x.width)
	copy(x.slots[slot*w:(end-1)*w], x.slots[(slot+1)*w:end*w])
	x.store(end-1, 0)
	x.count--
}

// partAt returns the whole hash part of the entry in a slot: the largest one with its tag
// whose home is not behind the slot.
func (x *index) partAt(slot int, entry uint64) uint64 {
	if part := x.partIn(x.low, slot, entry); part < x.frontier {
		return part
	}
	return x.partIn(x.high, slot, entry)
}

func (x *index) partIn(slots, slot int, entry uint64) uint64 {
	tag := x.tagOf(entry)
	if x.bits == x.tagBits {
		return tag
	}
	most := min((uint64(slot+1)<<x.bits-1)/uint64(slots), 1<<x.bits-1)
	part := most&^(1<<x.tagBits-1) | tag
	if part > most {
		part -= 1 << x.tagBits
	}
	return part
}
