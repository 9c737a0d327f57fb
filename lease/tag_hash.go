package lease

import (
	"encoding/binary"
	"math/bits"
)

// tagKey is the secret of a TagTable's hash, from 1 to tagPrime-1.
//
// The table knows a tag only by its hash. With a public function such as shard.Hash, a tenant could compute a tag within
// its own prefix that has the hash of another tenant's tag. It could then invalidate that tag, or see when its owner does.
// A cryptographic hash would slow down every hit with tags.
type tagKey uint64

const tagPrime = 1<<61 - 1

func newTagKey(secret uint64) tagKey { return tagKey(secret%(tagPrime-1) + 1) }

// hash evaluates a polynomial at the key, modulo tagPrime. Its coefficients are the tag's length and its pieces of seven
// bytes. Two such polynomials are equal at no more keys than the longer tag has pieces, whatever the tags are.
func (k tagKey) hash(tag []byte) uint64 {
	const pieceBytes = 7
	h := uint64(len(tag))
	for ; len(tag) > pieceBytes; tag = tag[pieceBytes:] {
		h = k.times(h) + binary.LittleEndian.Uint64(tag)&(1<<(8*pieceBytes)-1)
	}
	var last uint64
	for _, b := range tag {
		last = last<<8 | uint64(b)
	}
	// Similar tags have similar sums. These steps spread them over the slots, and add no collisions.
	h = (k.times(h) + last) * 0x9e3779b97f4a7c15
	return (h ^ h>>32) * 0x9e3779b97f4a7c15
}

// times returns a number below 2^61+8 that equals h*k modulo tagPrime. h is below 2^62.
func (k tagKey) times(h uint64) uint64 {
	high, low := bits.Mul64(h, uint64(k))
	sum := (high<<3 | low>>61) + low&tagPrime
	return sum&tagPrime + sum>>61
}
