package memory

import "encoding/binary"

// Staged is a large value that is copied into the store in steps, before PutStaged makes it the value
// of a key. So the lock of the partition is never held for the whole copy.
//
// Until then it is a record like others, which may be moved or evicted between two steps. Its key is
// longer than any other, so no caller finds it.
type Staged struct {
	ID     uint64 // of the caller's choice, unique in the partition and not 0
	Value  []byte // may be in another place at each step
	copied int
	begun  bool
}

const (
	// LargeValue is from which length on a value is worth staging.
	LargeValue = 2 << 20
	// stagedStep is how many bytes one step copies. The system may take a millisecond to provide so much
	// new memory.
	stagedStep = 128 << 10

	// stagedHead is the room before a staged value: for any header, key and tags, and a dead record
	// that fills the rest.
	stagedHead = fixedHeader + optionalHeader + MaxKey + MaxTags + fixedHeader
)

func (r record) staged() bool { return r.keyLen() > MaxKey }

func stagedKey(id uint64) []byte {
	return binary.LittleEndian.AppendUint64(make([]byte, 0, MaxKey+1), id)[:MaxKey+1]
}

// Stage does the next step, and reports whether there are more. PutStaged follows the last one. Unstage
// ends it in any case.
func (p *Partition) Stage(s *Staged, now int64) (more bool) {
	p.now = max(p.now, now)
	defer p.publish()
	key := stagedKey(s.ID)
	if !s.begun {
		if len(s.Value) > p.maxItem {
			return false
		}
		if !p.clearSegment(stagedHead + len(s.Value)) {
			return true
		}
		p.reserve(key, s.Value)
		s.begun = true
	}
	_, at, ok := p.index.find(p.index.part(p.hashOf(key)), key)
	if !ok {
		return false // it was evicted: PutStaged copies the value
	}
	next := min(s.copied+stagedStep, len(s.Value))
	copy(p.mem[at+stagedHead+s.copied:], s.Value[s.copied:next])
	s.copied = next
	return next < len(s.Value)
}

// PutStaged is Put for an item with the value that was staged.
func (p *Partition) PutStaged(hash uint64, key []byte, it Item, s *Staged) error {
	p.now = max(p.now, it.Stored)
	if len(key) > MaxKey || len(it.Tags) > MaxTags || !p.adopt(p.index.part(hash), key, &it, s) {
		return p.Put(hash, key, it)
	}
	p.stored++
	p.publish()
	return nil
}

// Unstage removes the copy if nothing has used it.
func (p *Partition) Unstage(s *Staged) {
	p.seg.awaited = false
	key := stagedKey(s.ID)
	p.Delete(p.hashOf(key), key)
}

// clearSegment makes room for a record of n bytes, a piece with each call, and reports whether there is
// enough. It empties a segment, which the record can open then.
func (p *Partition) clearSegment(n int) bool {
	s := &p.seg
	q := s.queue(probation)
	s.awaited = s.roomIn(q.head) < n && s.roomIn(q.sweep) < n && len(s.free) == 0 && s.opened() >= s.limit && !p.grow()
	if s.awaited {
		p.askForMore()
		p.emptyPiece(false)
	}
	return !s.awaited
}

// reserve stores a record for a value without the value.
func (p *Partition) reserve(key, value []byte) {
	it := Item{Value: value, Stored: p.now, Accessed: p.now}
	fields, prefix := p.fieldsOf(&it)
	fields |= hasTags
	it.Tags = make([]byte, stagedHead-fixedHeader-int(optionalLen[fields])-len(key))
	size := sizeOf(key, &it, fields)
	p.resizeIndex()
	at := p.append(p.room(probation, size, false), size, 0)
	record(p.mem[at:]).writeHead(key, &it, fields, prefix, maxUse)
	p.addEntry(p.index.part(p.hashOf(key)), at)
	p.items++
}

// adopt makes a staged value that of a key, and returns false if there is none. The record begins
// later than the staged one, as its head is shorter.
func (p *Partition) adopt(part uint64, key []byte, it *Item, s *Staged) bool {
	staged := stagedKey(s.ID)
	stagedPart := p.index.part(p.hashOf(staged))
	if _, at, ok := p.index.find(stagedPart, staged); !ok || record(p.mem[at:]).valueLen() != len(it.Value) {
		return false
	}
	chances := uint8(0)
	if slot, at, found := p.index.find(part, key); found {
		p.drop(part, slot, at)
		chances = 1 // as with any overwrite
	}
	slot, at, _ := p.index.find(stagedPart, staged)
	p.index.remove(slot, stagedPart)
	old := record(p.mem[at:])
	room := old.room()
	p.versions.release(old)

	fields, prefix := p.fieldsOf(it)
	gap := stagedHead + len(it.Value) - sizeOf(key, it, fields)
	old.writeDead(gap)
	r := record(p.mem[at+gap:])
	r.writeHead(key, it, fields, prefix, chances)
	r.pad(r.size(), room-gap)
	p.live -= gap
	g := &p.seg.all[p.seg.of(at)]
	g.live -= uint32(gap)
	g.extendExpiry(it.removable())
	p.addEntry(part, at+gap)
	return true
}
