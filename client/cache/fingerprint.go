package cache

import (
	"reflect"

	"github.com/cespare/xxhash/v2"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
	"github.com/leasecache/leasecache/internal/reserved"
)

// fingerprints are in their bits of the flags. Both are 0 with NoFingerprint.
type fingerprints struct {
	own uint32
	// ofType lacks the statement. 0.15.0 stores it, and so does a loader that is not a fence's own function. Such values count as well,
	// or two programs would replace each other's for ever.
	ofType uint32
}

// setFingerprints makes them from the codec, the shape of the values' type, the statement, and whether the values have tags or markers.
//
// This is a stored format: after a change, all programs would load each of their values again.
func (s *settings) setFingerprints(t reflect.Type, tagged bool) {
	f := s.format()
	f.HasFingerprint = !s.plainFlags
	if s.plainFlags {
		return
	}
	var steps uint64 // are added to the hash, so that these changes are never missed
	if tagged {
		steps++
	}
	if s.marked { // an earlier loader's value may have markers too, but only those of its parts
		steps += 2
	}
	s.encodesBytes = f.Codec.Foreign && t == reflect.TypeFor[[]byte]()
	if s.encodesBytes { // older stored data contains such values without the codec's encoding
		steps += 4
	}
	text := f.Codec.Name + " " + typeinfo.Shape(t, f.Codec.Name)
	if s.isTwin {
		text += typeinfo.Name(t)
	}
	sum := func(text string) uint32 { return fingerprintOf(uint64(uint32(xxhash.Sum64String(text))) + steps) }
	s.fingerprints = fingerprints{own: sum(text + s.statement), ofType: sum(text)}
}

const lowestFingerprint = reserved.MaskVersion + 1

// fingerprintOf turns a hash into the bits of a fingerprint. It never returns 0.
func fingerprintOf(n uint64) uint32 {
	return (1 + uint32(n%uint64(reserved.MaskFingerprint/lowestFingerprint))) * lowestFingerprint
}

// flags returns the client flags of an uncompressed value with a fingerprint.
func (s *settings) flags(fingerprint uint32) uint32 {
	if s.version == 0 {
		return fingerprint
	}
	return fingerprint | reserved.FlagVersion | uint32(s.version)
}

// missingFlags is flags for a missing row. In the stored format, the cache's version is mixed into the fingerprint of such an
// entry, and has no bits of its own.
func (s *settings) missingFlags(fingerprint uint32) uint32 {
	if s.version != 0 {
		fingerprint = fingerprintOf(uint64(fingerprint/lowestFingerprint) + uint64(s.version))
	}
	return reserved.FlagMissing | fingerprint
}

// declareFormats lets the values that are made from this cache's be checked by the same rules as those.
func (c *Cache[K, V]) declareFormats() {
	if c.source == nil {
		return
	}
	for _, fingerprint := range []uint32{0, c.fingerprints.own, c.fingerprints.ofType} {
		for _, flags := range []uint32{c.flags(fingerprint), c.missingFlags(fingerprint)} {
			if c.acceptsValue(flags) || c.acceptsMissing(flags) {
				c.source.Accept(flags)
			}
		}
	}
}

// acceptsValue reports whether this cache may decode a value with these flags. Other languages store none with a fingerprint.
func (s *settings) acceptsValue(flags uint32) bool {
	if flags == s.flags(0) {
		return !s.encodesBytes
	}
	return flags == s.flags(s.fingerprints.own) || flags == s.flags(s.fingerprints.ofType)
}

// acceptsMissing is acceptsValue for a missing row. That of 0.15.0 has no version.
func (s *settings) acceptsMissing(flags uint32) bool {
	if flags == reserved.FlagMissing && s.version == 0 {
		return true
	}
	return flags == s.missingFlags(s.fingerprints.own) || flags == s.missingFlags(s.fingerprints.ofType)
}
