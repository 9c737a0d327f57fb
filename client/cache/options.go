package cache

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/client/internal/typed"
)

// Option is an option of New and NewBatch. Its default is in brackets.
type Option func(*settings)

type settings struct {
	ttl, missing time.Duration
	stale        time.Duration
	version      uint16
	formatOptions

	plainFlags  bool
	near        bool
	followed    bool
	ignoreParts bool

	marked       bool   // the loader is from sqlcache.Load
	statement    string // of a fence's loader; see typed.WithStatement
	isTwin       bool   // the client has an earlier cache of this kind, whose other type has the same shape
	encodesBytes bool   // the values are []byte, and the program has its own codec
	fingerprints fingerprints
}

// formatOptions are those that package store takes too.
type formatOptions = typed.Options

func (s *settings) format() *typed.Format { return typed.FormatOf(&s.formatOptions) }

func defaults() settings {
	s := settings{ttl: 10 * time.Minute, missing: 10 * time.Second}
	*s.format() = typed.DefaultFormat()
	return s
}

// TTL sets the TTL of a value [10 min]. It counts in whole seconds, or in milliseconds below one second. It
// also limits how long readers get a stale value after a write that bypasses the cache.
func TTL(d time.Duration) Option { return func(s *settings) { s.ttl = d } }

// MissingTTL sets how long the cache remembers that a row is missing [10 s; 0: not at all].
func MissingTTL(d time.Duration) Option { return func(s *settings) { s.missing = d } }

// StaleFor lets readers get the old value for d after Invalidate, while one of them loads the new one [0: no reader
// gets an invalidated value]. After Update, no reader ever gets the old value. Nor does one after a change of the rows of a cached
// query, or of another part of the value.
func StaleFor(d time.Duration) Option { return func(s *settings) { s.stale = d } }

// Version sets the version of the values' format [0]. Raise it when values change their meaning but not their
// type, such as from cents to euros, and when the functions of Tagged or Codec change. The values that are made from them are
// loaded again too. One change of type or statement in 2,047 keeps its fingerprint by chance; raise the version if you cannot accept that.
func Version(n uint16) Option { return func(s *settings) { s.version = n } }

// AllowLoss says that the struct fields with these names need not come back from the cache as the loader returned them.
// Without names it allows any loss [a value that would lose data is not cached].
//
// An entity of ent with its edges needs "loadedTypes". A type that decodes itself is compared by its method Equal or Value, so a
// loss inside it can go unnoticed.
func AllowLoss(fields ...string) Option {
	fields = retain.Strings(fields)
	return func(s *settings) {
		f := s.format()
		f.AnyLoss = f.AnyLoss || len(fields) == 0
		f.LossyFields = append(f.LossyFields, fields...)
	}
}

// NoFingerprint keeps the fingerprint of the type out of the client flags, for readers in other languages that interpret
// the flags. Then you must raise Version whenever the type or the statement changes. Values are always plain JSON, so a time
// loses the name of its zone, nil and empty may change places, and a number in an interface returns as a float64.
func NoFingerprint() Option { return func(s *settings) { s.plainFlags = true } }

// IgnoreParts stops the cache from recording which other cached values a loader reads. Hits then need not check those parts, but the
// value stays when a part changes, so the writers of each part must name this value too. The generations of DependsOn still
// count [a change of a part reloads the value].
func IgnoreParts() Option { return func(s *settings) { s.ignoreParts = true } }

// Followed says that a follower of the database invalidates these values. They are then stored only under keys that an installed
// rule covers. Other ids are read from the database, with a warning. That applies to all caches of this kind and client, and
// to all ids on a node without a mapping, as that of clienttest. A loader of sqlcache needs no rule, so it
// ignores this option [all values are stored].
func Followed() Option { return func(s *settings) { s.followed = true } }

// Compress compresses encoded values that are larger than above bytes, if that makes them smaller [never].
func Compress(above int) Option {
	return func(s *settings) { s.format().CompressAbove = max(above, 1) }
}

func (s *settings) check() error {
	switch {
	case s.ttl <= 0:
		return fmt.Errorf("%w: TTL is %v", client.ErrInvalid, s.ttl)
	case s.missing < 0:
		return fmt.Errorf("%w: MissingTTL is %v", client.ErrInvalid, s.missing)
	case s.stale < 0:
		return fmt.Errorf("%w: StaleFor is %v", client.ErrInvalid, s.stale)
	}
	return s.format().Check()
}

// refresh returns how long before its end one reader loads a value again. It must be less than the TTL of a missing
// row, or each read of that would load it.
func (s *settings) refresh() time.Duration {
	before := s.ttl / 10
	if s.missing > 0 {
		before = min(before, s.missing/2)
	}
	return before.Truncate(time.Second)
}

// notCached is a TTL; see client.Value.
const notCached = -1

// lifetime returns a TTL for one value: up to a tenth shorter than d, and at least a second if d is. For 0 it is
// notCached.
func lifetime(d time.Duration) time.Duration {
	switch {
	case d == 0:
		return notCached
	case d == base.Forever:
		return d
	case d < time.Second:
		return d - rand.N(d/10+1)
	}
	seconds := int64((d-1)/time.Second) + 1
	return time.Duration(max(seconds-rand.Int64N((seconds+9)/10+1), 1)) * time.Second
}
