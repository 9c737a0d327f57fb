package hook

import (
	"context"
	"errors"
	"time"
)

// Read is what a typed cache adds to one call of Get or GetMulti.
type Read struct {
	Judge Judge
	// Along are parts that travel with the first request, which saves their check a round trip. It is nil once they are older than a value.
	Along []Part
	// Sparing means that a miss takes a lease only if the Judge admits it.
	Sparing bool
	// Hurried means that MaxWait also ends the wait for a load of this client.
	Hurried bool
	Grant   *Grant // nil unless the reader wants a near copy
}

// Judge knows what the client does not: whether a cached value can be used, and whether it pays to cache one.
type Judge interface {
	// Check gives a Cause to each hit that the caller cannot use.
	Check(ctx context.Context, hits []*Hit)
	Admit(key string) bool
}

// Hit is a value from the cache, with the Judge's verdict.
type Hit struct {
	Key    string
	Flags  uint32
	Data   []byte
	Waited bool // the reader has waited for its load

	Cause string // a client.MissCause; empty if the value can be used
	Part  string // the table or the kind that has changed
	Keep  bool   // others may still use the value, so it is not replaced
	Rival bool   // another release keeps storing such values, so a load that is under way is not worth waiting for
}

// Grant is the outcome of a request for a near copy.
type Grant struct {
	End     time.Time // zero if there is none
	Refused func()    // is called as soon as that is known
}

// Part is a key that a value depends on, with the result of a read. A marker is one too.
type Part struct {
	Key  string
	Want Want

	Err      error    // one of those below, or that of a request
	Identity Identity // zero if the node is too old to tell
	Flags    uint32
	Data     []byte
	CopyEnd  time.Time // zero if no near copy was granted
}

// Want says how a Part is read.
type Want uint8

const (
	WantValue    Want = iota
	WantIdentity      // without Flags and Data
	WantCopy          // ask for a near copy, which only the announcement gets
	WantMarker        // if the key is absent, give it a random value
)

// Why a part has no value.
var (
	ErrAbsent   = errors.New("it is absent")
	ErrBusy     = errors.New("it is changing")
	ErrInDoubt  = errors.New("its shard is in doubt")
	ErrUnproven = errors.New("no follower has given a proof")
)

// Identity names a stored value. Two hits of a key with the same Identity have the same bytes and flags.
type Identity struct {
	Cluster string // tokens are unique only within a cluster
	Token   uint64
}

// GetOptions is embedded in the options of a read.
type GetOptions struct{ read *Read }

func (o *GetOptions) get() *GetOptions { return o }

// WithRead returns the client.GetOption for a Read.
func WithRead[Option ~func(P), P interface{ get() *GetOptions }](r *Read) Option {
	return func(o P) { o.get().read = r }
}

// ReadOf returns the argument of WithRead, or nil.
func ReadOf(o GetOptions) *Read { return o.read }
