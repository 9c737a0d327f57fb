package stats

import (
	"sync/atomic"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/hotkeys"
)

// Outcome is the result of a command. A counter has a verb and an outcome as its labels.
type Outcome uint8

// The outcomes.
const (
	OK Outcome = iota
	Hit
	Stale       // a stale value, for a client that accepts one
	Miss        // also: no lease or intent with that token
	Granted     // the client got a lease
	Busy        // another client has the lease
	Quarantined // read the source: a writer's intent is open
	Doubt       // read the source: the key is in doubt
	Unproven    // read the source: the key is followed, and has no proof
	RefusedSign // read the source: the shard serves another history
	Touched     // mg found a value and changed its expiry
	Stored
	NotStored
	Broken   // the data block is not as long as announced
	TooLarge // the data block is above the limit
	GaveBack // a lease was released
	Late     // an intent ended after it had expired
	Error    // an error of the client
	Unavailable
	Check  // a read that no program has asked for: of a part, or of an internal key
	Absent // package store has no such value, which sends nobody to the database
	Outcomes
)

var outcomeNames = [Outcomes]string{
	"ok", "hit", "stale", "miss", "granted", "busy", "quarantined", "doubt", "unproven", "refused_sign",
	"touched", "stored", "not_stored", "broken", "too_large", "gave_back", "late", "error", "unavailable", "check", "absent",
}

func (o Outcome) String() string { return outcomeNames[o] }

// Counters has all counts of a node. Any goroutine may use them.
type Counters struct {
	commands [protocol.VerbCount][Outcomes]atomic.Uint64

	// Requests that were forwarded: executed, not executed, unknown.
	Forwarded, ForwardsRefused, ForwardsUnknown atomic.Uint64
	Rejected                                    [Reasons]atomic.Uint64
	Forgotten                                   [Removals]atomic.Uint64
	Flushes                                     atomic.Uint64
	Copies                                      atomic.Uint64                        // near copies that were granted
	ForwardedCopies                             atomic.Uint64                        // requests for one that came through another node
	Foreign                                     [protocol.CloseReasons]atomic.Uint64 // connections of clients that do not speak the protocol

	Unusable atomic.Uint64 // hits that the client has rejected, because a part had changed
	Kinds    Kinds

	// What mg has found. Its outcome is a hit for each, as in memcached, but the hit rate must tell them apart.
	MetaFound struct{ Values, Stale, Stubs atomic.Uint64 }

	// Only memcached's stats distinguish these.
	Compared           struct{ Hits, Misses, Others atomic.Uint64 } // stores that compare versions; Others found another version
	MetaIncr, MetaDecr struct{ Hits, Misses atomic.Uint64 }
	InPlace            atomic.Uint64 // numbers that were changed in place, which memcached does not count as stores
	Logins             atomic.Uint64
	FailedLogins       atomic.Uint64

	Prefixes     Prefixes
	Sampler      Sampler
	Latencies    Latencies
	Certificates Certificates
}

// New returns counters that are zero, and keep hot keys in so many bytes.
func New(c *clock.Clock, hotKeyBytes int64) *Counters {
	return &Counters{Sampler: Sampler{hot: hotkeys.New(hotKeyBytes, c.Now())}, Latencies: Latencies{clock: c}}
}

// Add counts a command. The thread of a connection uses its Tally instead.
func (c *Counters) Add(v protocol.Verb, o Outcome) { c.commands[v][o].Add(1) }

// Of returns the sum of some outcomes of a verb.
func (c *Counters) Of(v protocol.Verb, outcomes ...Outcome) uint64 {
	var n uint64
	for _, o := range outcomes {
		n += c.commands[v][o].Load()
	}
	return n
}

// All returns the sum of all outcomes of a verb.
func (c *Counters) All(v protocol.Verb) uint64 {
	var n uint64
	for o := range c.commands[v] {
		n += c.commands[v][o].Load()
	}
	return n
}
