package local

import (
	"hash/maphash"
	"math/rand/v2"
	"sync/atomic"
)

// Decodings remembers what the bytes of a key have decoded to, from their second hit on. Such a value is no copy: it needs no claims,
// because the node sends the bytes at each hit. It has its own memory, so it displaces no copy, which spares a round trip.
type Decodings struct {
	memory Memory
	seed   maphash.Seed
}

// NewDecodings returns a memory for decoded values, of some bytes. It returns nil if there is no room.
func NewDecodings(bytes int) *Decodings {
	if bytes <= 0 {
		return nil
	}
	d := &Decodings{memory: Memory{config: Config{Bytes: bytes}}, seed: maphash.MakeSeed()}
	d.memory.missed.Store(newRecentNames(4 * bytes)) // its values are smaller than copies
	return d
}

// Lookup is one hit that has been looked for.
type Lookup struct {
	Digest uint64 // of its bytes
	Found  Value  // for the key, but perhaps for other bytes; or nil

	name uint64
}

// Fits reports whether the value of so many bytes may be worth keeping.
func (d *Decodings) Fits(bytes int) bool { return bytes <= d.memory.config.Bytes/8 }

// Find looks for the last value of a key.
func (d *Decodings) Find(key string, data []byte) Lookup {
	l := Lookup{Digest: maphash.Bytes(d.seed, data), name: maphash.String(d.seed, key)}
	if c := d.memory.byName.get(l.name); c != nil {
		c.noteUse()
		l.Found = c.Value
	}
	return l
}

// IsRepeated reports whether the same key and bytes have come lately.
func (d *Decodings) IsRepeated(l Lookup) bool { return d.memory.Wants(l.name ^ l.Digest) }

// Keep replaces the value of a key. It reports whether there was room without an eviction.
func (d *Decodings) Keep(l Lookup, v Value) (hadRoom bool) {
	return d.memory.Keep(l.name, new(Copy), v)
}

// Benefit is what Decodings have lately saved a kind of values, in bytes that were not decoded. Without any, few of the kind's hits
// look there, so values that seldom repeat pay next to nothing. Its zero value has the credit to begin with.
type Benefit struct{ debt atomic.Int64 }

const (
	// lookupCost is the cost of a lookup, as the bytes that could be decoded in that time.
	lookupCost = 16
	// credit pays for the first hits of some thousand values. The debt ends at twice as much.
	credit = 16 << 10 * lookupCost
	// sampling is how many hits share one update of the debt, or one lookup once the credit is spent.
	sampling = 16
)

// Weight reports whether a hit should look, and for how many hits its result counts. That is 0 for most of them.
func (b *Benefit) Weight() (weight int64, looks bool) {
	if rand.N(sampling) == 0 {
		return sampling, true
	}
	return 0, b.debt.Load() < credit
}

// Add updates the account with the result of one lookup, for a value of some bytes.
func (b *Benefit) Add(weight int64, bytes int, pays bool) {
	if weight == 0 {
		return
	}
	change := int64(lookupCost + bytes/8)
	if pays {
		change = -int64(bytes)
	}
	old := b.debt.Load()
	if now := min(max(old+weight*change, 0), 2*credit); now != old {
		b.debt.Store(now) // a lost update does no harm
	}
}
