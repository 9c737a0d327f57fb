package memory

import "errors"

// ErrTooLarge means that an item can never be stored: its value is longer than
// Options.MaxItem, its key than MaxKey or its tags than MaxTags.
var ErrTooLarge = errors.New("item too large for the store")

const (
	// MaxKey is the length in bytes of the longest key.
	MaxKey = 250
	// MaxTags is the largest number of bytes in Item.Tags: a number and eight tags.
	MaxTags = 8 + 8*65
)

// NotPlain is the one of Item.Bits that hides an item from GetPlain.
const NotPlain uint8 = 1

// Item is what the store keeps under a key. Times are nanoseconds on the caller's
// monotonic clock ("now-times"). They may be negative for items that are older than the
// process.
type Item struct {
	Version uint64 // token of the lease that filled it, or a new one for a plain store
	CAS     uint64 // chosen by a client; 0 = none
	Flags   uint32
	Fetched bool  // read by Get since it was stored
	Bits    uint8 // four bits for the caller
	Expires int64 // now-time at which the item expires; 0 = never

	// StaleUntil is set for an invalidated value that is kept for readers that accept
	// stale values: the now-time until which it may be shown. The item is removed at
	// the earlier of the two times. Both are kept in steps of ExpiryStep,
	// rounded down.
	StaleUntil int64

	// Stored and Accessed are kept in steps of TimeStep, rounded down. After a hundred
	// days they wrap, and look recent.
	Stored, Accessed int64

	Tags  []byte // opaque, at most MaxTags bytes
	Value []byte
}

// removable returns when the item may be removed; 0 is never.
func (it *Item) removable() int64 { return sooner(it.Expires, it.StaleUntil) }

// TimeStep is the resolution of Item.Stored and Item.Accessed in nanoseconds: about half
// a second, so that a time takes three bytes of a record. ExpiryStep is the resolution of
// Item.Expires and Item.StaleUntil: about 66 microseconds.
const (
	TimeStep   = 1 << timeShift
	ExpiryStep = 1 << expiryShift

	timeShift   = 29
	expiryShift = 16
)
