package lease

// EventKind says what has happened to a key. Reads that grant no lease are no events.
type EventKind uint8

const (
	EventGranted     EventKind = iota // a lease
	EventFilled                       // by the holder of the lease
	EventRejected                     // a fill
	EventReleased                     // a lease, without a fill
	EventVoided                       // a lease, by the event before this one
	EventInvalidated                  // also by a command that could not do what it asked for
	EventStored                       // by a plain command
	EventDeleted                      // by a plain command
	EventIntent                       // has begun
	EventCommitted                    // an intent
	EventAborted                      // an intent
	EventExpired                      // a bounded intent
	EventDoubt                        // a fenced intent has expired
	EventFenced                       // the key's last doubt has ended by a fence
	EventDropped                      // by a reader that cannot use the value
	EventTooLarge                     // a value was not stored for its size
	EventNoRoom                       // a value was not stored for lack of memory

	// These concern all shards, so no Table reports them.
	EventTagInvalidated
	EventTagIntent
	EventTagIntentEnded
	EventFlushed
)

var eventNames = [...]string{
	"granted", "filled", "rejected", "released", "voided", "invalidated", "stored", "deleted",
	"intent", "committed", "aborted", "intent_expired", "doubt", "fenced", "dropped", "too_large", "no_room",
	"tag_invalidated", "tag_intent", "tag_intent_ended", "flushed",
}

func (k EventKind) String() string { return eventNames[k] }

// Observer gets the events of a Table in their order, for people. No rule depends on it. It must neither block
// nor call the Table, and must not keep the slices.
type Observer interface {
	// Granted reports EventGranted. by is that of the read, which may have waited.
	Granted(now int64, key []byte, lease Token, by string)
	// Filled reports EventFilled, took nanoseconds after the grant, unless the Store has failed.
	Filled(now int64, key []byte, lease Token, put PutResult, took int64)
	// Stored reports EventStored, unless the Store has failed.
	Stored(now int64, key []byte, put PutResult)
	// Rejected reports EventRejected.
	Rejected(now int64, key []byte, lease Token, tags []byte, why Reason)
	// Happened reports the other kinds. token is that of the lease or intent concerned, or 0.
	Happened(now int64, key []byte, kind EventKind, token Token)
}

// PutResult describes a value that was given to the Store.
type PutResult struct {
	Tags    []byte
	Flags   uint32
	Expires int64
	Err     error // of the Store
}

// Observe sets the table's Observer.
func (t *Table) Observe(o Observer) { t.observer = o }

type noObserver struct{}

func (noObserver) Granted(int64, []byte, Token, string)          {}
func (noObserver) Filled(int64, []byte, Token, PutResult, int64) {}
func (noObserver) Stored(int64, []byte, PutResult)               {}
func (noObserver) Rejected(int64, []byte, Token, []byte, Reason) {}
func (noObserver) Happened(int64, []byte, EventKind, Token)      {}
