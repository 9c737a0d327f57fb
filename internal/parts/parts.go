// Package parts defines the list of the cached values from which a value of a typed cache was made. Such a value is current only
// while the cache has each of its parts with the same bytes, or with the same fill if the part is an anchor.
//
// This is a stored format: for each part, in the order of the keys, the key's length in one byte, the key without the client's
// namespace, and the digest. reserved.JoinParts puts the list before the value.
package parts

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/reserved"
)

// Digest stands for a stored value. It is cryptographic, because the users of a program choose what its rows hold.
type Digest [16]byte

// DigestOf returns the digest of a value as it is stored, which includes its own list of parts. Without that list:
//
//	1: a page records L=100 and L's part p7. 2: L is loaded again from p8, and is also 100. 3: p8 changes. 4: L and p7 still match.
func DigestOf(flags uint32, data []byte) Digest {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint32(nil, flags))
	h.Write(data)
	return Digest(h.Sum(nil))
}

// List has the digests of a value's parts, and of their parts, by key.
type List map[string]Digest

// Bytes returns the list as it is stored.
func (l List) Bytes() (b []byte) {
	for _, key := range slices.Sorted(maps.Keys(l)) {
		digest := l[key]
		b = append(append(append(b, byte(len(key))), key...), digest[:]...)
	}
	return b
}

// Parse reads a stored list. It returns false if that is damaged.
func Parse(b []byte) (List, bool) {
	l := make(List)
	for len(b) > 0 {
		end := 1 + int(b[0])
		if end == 1 || len(b) < end+len(Digest{}) {
			return nil, false
		}
		l[string(b[1:end])] = Digest(b[end:])
		b = b[end+len(Digest{}):]
	}
	return l, true
}

// ParseKeys is Parse without the parts that are no keys of the cache.
func ParseKeys(b []byte) (List, bool) {
	l, ok := Parse(b)
	maps.DeleteFunc(l, func(key string, _ Digest) bool { return strings.HasPrefix(key, reserved.SessionPrefix) })
	return l, ok
}

// All returns the keys and digests of a stored list, up to any damage.
func All(list []byte) iter.Seq2[[]byte, Digest] {
	return func(yield func([]byte, Digest) bool) {
		for b := list; len(b) > 0 && len(b) > int(b[0])+len(Digest{}); {
			end := 1 + int(b[0])
			if !yield(b[1:end], Digest(b[end:])) {
				return
			}
			b = b[end+len(Digest{}):]
		}
	}
}

// Find returns the digest that a stored list has for a key.
func Find(list []byte, key string) (_ Digest, ok bool) {
	for part, digest := range All(list) {
		if string(part) == key {
			return digest, true
		}
	}
	return Digest{}, false
}

// Source returns the table of a marker, or the kind of any other part. It has no id, so logs and metrics may show it.
func Source(key string) string {
	name := strings.TrimPrefix(key, reserved.MarkerPrefix)
	end := strings.IndexAny(name, reserved.KindSeparators)
	if end <= 0 { // a long key is hashed
		return "other"
	}
	return strings.Clone(name[:end])
}
