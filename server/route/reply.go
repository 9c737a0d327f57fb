package route

import (
	"encoding/binary"
	"errors"
	"iter"
	"math/bits"

	"github.com/leasecache/leasecache/shard"
)

// A forwarded request consists of the client's own bytes. The first byte of the reply between
// the nodes says what follows.
const (
	// Done: the reply for the client, which may be empty.
	Done byte = iota
	// Part: a uint32 with the number of keys that were done, then the reply for them, without
	// the final END. The caller must request the other keys again.
	Part
	// Unknown: nothing more. The owner's session ended before it could send the reply, so the
	// request may or may not have been done.
	Unknown
	// Covered: a uint64, then a set with the shards in which the request was done. The
	// token is 0 unless the tag's own shard is among them.
	Covered
)

var (
	// ErrAnswer means that the reply of another node is malformed.
	ErrAnswer = errors.New("another node's answer cannot be read")
	// ErrUnknown is the error for the reply Unknown.
	ErrUnknown = errors.New("the owner's session ended")
)

// ReadDone returns what follows the first byte of a Done reply. Any other reply is an error.
func ReadDone(b []byte) ([]byte, error) {
	switch {
	case len(b) > 0 && b[0] == Done:
		return b[1:], nil
	case len(b) > 0 && b[0] == Unknown:
		return nil, ErrUnknown
	}
	return nil, ErrAnswer
}

// AppendPart appends the header of a Part reply for so many keys.
func AppendPart(dst []byte, keys int) []byte {
	return binary.BigEndian.AppendUint32(append(dst, Part), uint32(keys))
}

// ReadKeys reads the reply to a request for so many keys, which is Done or else a Part. It returns the number of keys that were done.
func ReadKeys(b []byte, asked int) (keys int, whole bool, reply []byte, err error) {
	if len(b) == 0 || b[0] != Part {
		reply, err = ReadDone(b)
		return asked, true, reply, err
	}
	if len(b) < 5 || int(binary.BigEndian.Uint32(b[1:])) > asked {
		return 0, false, nil, ErrAnswer
	}
	return int(binary.BigEndian.Uint32(b[1:])), false, b[5:], nil
}

// Shards is a set of shards, with a bit for each.
type Shards []byte

// NewShards makes an empty set for count shards.
func NewShards(count uint32) Shards { return make(Shards, (count+7)/8) }

// Add adds a shard to the set.
func (s Shards) Add(id shard.ID) { s[id/8] |= 1 << (id % 8) }

// Has reports whether the shard is in the set.
func (s Shards) Has(id shard.ID) bool { return s[id/8]&(1<<(id%8)) != 0 }

// All returns the shards of the set.
func (s Shards) All() iter.Seq[shard.ID] {
	return func(yield func(shard.ID) bool) {
		for i, rest := range s {
			for ; rest != 0; rest &= rest - 1 {
				if !yield(shard.ID(8*i + bits.TrailingZeros8(rest))) {
					return
				}
			}
		}
	}
}

// AddAll adds the shards of a set of the same size.
func (s Shards) AddAll(other Shards) {
	for i := range other {
		s[i] |= other[i]
	}
}

// RemoveAll removes the shards of a set of the same size.
func (s Shards) RemoveAll(other Shards) {
	for i := range other {
		s[i] &^= other[i]
	}
}

// Overlaps reports whether two sets of the same size have a shard in common.
func (s Shards) Overlaps(other Shards) bool {
	for i := range other {
		if s[i]&other[i] != 0 {
			return true
		}
	}
	return false
}

// Empty reports whether the set has no shard.
func (s Shards) Empty() bool { return !s.Overlaps(s) }

// AppendCovered appends a complete Covered reply. For lt, number is the token of the tag's own shard, if that is covered. For lp with H, it is
// how many milliseconds the writer must wait. Otherwise it is 0.
func AppendCovered(dst []byte, number uint64, in Shards) []byte {
	return append(binary.BigEndian.AppendUint64(append(dst, Covered), number), in...)
}

// ReadCovered parses a Covered reply after its first byte, and adds its shards to the set to.
func ReadCovered(b []byte, to Shards) (number uint64, err error) {
	if len(b) != 8+len(to) {
		return 0, ErrAnswer
	}
	to.AddAll(b[8:])
	return binary.BigEndian.Uint64(b), nil
}
