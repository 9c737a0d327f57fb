package durable

import (
	"bytes"
	"iter"

	"github.com/google/btree"

	"github.com/leasecache/leasecache/shard"
)

// space has the records of one prefix in one shard. They are ordered by their Place, so that a walk can continue anywhere.
type space struct {
	index    *btree.BTreeG[entry] // nil without records
	bytes    int64                // of memory
	firstEnd int64                // no record expires earlier

	valueBytes int64 // the total length of the values
	rowBytes   int64 // the total size of the records in the journal
}

// Place is the high half of a key's hash, or EndPlace.
type Place uint64

// EndPlace is above the places of all keys.
const EndPlace Place = 1 << 32

// entry has a record, or only a key to search for.
type entry struct {
	place         uint32
	keyAt, keyEnd uint16
	bytes         []byte
}

func entryFor(key []byte) entry {
	return entry{place: uint32(shard.Hash(key) >> 32), keyEnd: uint16(len(key)), bytes: key}
}

func entryOf(r record) entry {
	e := entryFor(r.key())
	return entry{e.place, atKey, atKey + e.keyEnd, r}
}

func (e entry) key() []byte { return e.bytes[e.keyAt:e.keyEnd] }

func (e entry) less(than entry) bool {
	if e.place != than.place {
		return e.place < than.place
	}
	return bytes.Compare(e.key(), than.key()) < 0
}

const (
	indexDegree = 16
	indexBytes  = 256 // of an index with one entry
)

// noSpareNodes keeps each of the many indexes from having a list of its own.
var noSpareNodes = btree.NewFreeListG[entry](0)

func (in *space) len() int {
	if in.index == nil {
		return 0
	}
	return in.index.Len()
}

// get returns the record of a key, or nil.
func (in *space) get(key []byte) record {
	if in.index == nil {
		return nil
	}
	e, _ := in.index.Get(entryFor(key))
	return e.bytes
}

// put returns the record that r replaces, or nil.
func (in *space) put(r record) record {
	if in.index == nil {
		in.index = btree.NewWithFreeListG(indexDegree, entry.less, noSpareNodes)
		in.bytes, in.firstEnd = indexBytes, r.end()
	}
	old, _ := in.index.ReplaceOrInsert(entryOf(r))
	in.count(r, 1)
	in.count(old.bytes, -1)
	in.firstEnd = min(in.firstEnd, r.end())
	return old.bytes
}

// remove returns the record that it has removed, or nil.
func (in *space) remove(key []byte) record {
	if in.index == nil {
		return nil
	}
	old, _ := in.index.Delete(entryFor(key))
	in.count(old.bytes, -1)
	if in.index.Len() == 0 {
		*in = space{}
	}
	return old.bytes
}

// count adds a record to the sums, or subtracts it if sign is -1. r may be nil.
func (in *space) count(r record, sign int64) {
	if r != nil {
		in.bytes += sign * r.cost()
		in.rowBytes += sign * r.rowSize()
		in.valueBytes += sign * int64(len(r.value()))
	}
}

// all returns the records. The space must not change meanwhile.
func (in *space) all() iter.Seq[record] {
	return func(yield func(record) bool) {
		if in.index != nil {
			in.index.Ascend(func(e entry) bool { return yield(e.bytes) })
		}
	}
}

// within returns the records whose keys have a prefix.
func (in *space) within(prefix string) (records []record) {
	wanted := []byte(prefix)
	for r := range in.all() {
		if bytes.HasPrefix(r.key(), wanted) {
			records = append(records, r)
		}
	}
	return records
}

// walk visits the records from one place up to, but without, the next. It returns an earlier next one if it has visited the most.
// visit must not change the space.
func (in *space) walk(from, next Place, most int, visit func(Place, record)) Place {
	if in.index == nil {
		return next
	}
	last := from
	in.index.AscendGreaterOrEqual(entry{place: uint32(from)}, func(e entry) bool {
		at := Place(e.place)
		if at >= next || most <= 0 && at > last {
			next = min(next, at)
			return false
		}
		visit(at, e.bytes)
		last = at
		most--
		return true
	})
	return next
}
